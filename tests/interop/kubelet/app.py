"""The example application's fleet as its operator sees it, in Kubernetes or under Compose."""

import contextlib
import itertools
import json
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from kubelet.load import Load
from kubelet.node import Node, eventually

VOTERS = 3
FOLLOW_S = 3  # the load goes on for this long after a step


class App:
    def __init__(self, node: Node, homes: Callable[[], dict[str, str]], load: Load) -> None:
        """`homes` gives the data directory of each instance that is ready, by its host name."""
        self.node, self.homes, self.load = node, homes, load
        self.clusters: set[int] = set()
        self.histories: dict[str, dict[int, str]] = {}  # the values of each key, by revision

    def statuses(self) -> dict[str, Any]:
        """Leaves out the instances that do not answer."""
        asked = {name: self.node.attempt(f"drax-cli --endpoints {home} -o json status")
                 for name, home in self.homes().items()}
        found = {name: json.loads(done.stdout) for name, done in asked.items() if done.stdout}
        self.clusters |= {status["cluster"] for status in found.values()}
        assert len(self.clusters) <= 1, f"there are several clusters: {found}"
        return found

    def leader(self) -> str:
        (name,) = eventually("a leader", lambda: [
            name for name, status in self.statuses().items() if status["role"] == "leader"])
        return str(name)

    def is_settled(self, size: int) -> bool:
        """Whether exactly the instances are the members, and the wanted number of them votes."""
        statuses = self.statuses().values()
        addresses = sorted(status["addr"] for status in statuses)
        return len(addresses) == size and all(
            sorted(member["addr"] for member in status["members"]) == addresses
            and sum(member["role"] == "voter" for member in status["members"]) == VOTERS
            for status in statuses)

    def command(self, words: str) -> str:
        return f"drax-cli --endpoints {min(self.homes().values())} --timeout 30s {words}"

    def cli(self, words: str) -> str:
        return self.node.run(self.command(words))

    def history(self, key: str) -> list[str]:
        """All values that the key has had. A long run could outlast the store's own history."""
        known = self.histories.setdefault(key, {})
        lines = self.cli(f"-o json history {key} --from {max(known, default=1)}").splitlines()
        known |= {change["index"]: change["value"] for change in map(json.loads, lines)}
        return list(known.values())

    def job_runs(self) -> list[tuple[str, int]]:
        """The host and the fencing token of each write of the job."""
        return [(run.split()[0], int(run.split()[-1])) for run in self.history("job")]

    def job_host(self) -> str:
        return self.job_runs()[-1][0]

    def job_check(self) -> None:
        """The job still runs, and no instance has written after its successor."""
        before = len(self.job_runs())
        eventually("the job runs", lambda: len(self.job_runs()) > before)
        for earlier, later in itertools.pairwise(self.job_runs()):
            assert earlier == later or earlier[1] < later[1], f"{later} wrote after {earlier}"
        # A client mostly notices the loss of its lock first, and then sends no late write.
        for token in sorted({token for _, token in self.job_runs()})[-2:-1]:
            late = self.node.attempt(f"DRAX_LOCK_KEY=job.lock DRAX_LOCK_TOKEN={token} "
                                     + self.command(f"put job 'late {token}' --fence"))
            assert "LOCK_LOST" in late.stderr, f"a former holder's write: {late}"

    def writes_check(self) -> None:
        acknowledged = set(self.load.colors.copy())
        stored = self.history("color")
        assert acknowledged <= set(stored), f"lost: {sorted(acknowledged - set(stored))}"
        assert len(stored) == len(set(stored)), "a write was applied twice"
        self.load.visits_check(lambda: int(self.cli("get visits")))

    @contextlib.contextmanager
    def step(self, name: str, size: int) -> Iterator[None]:
        """Checks the fleet after the block, and prints the longest pause of writes."""
        began, failed = time.monotonic(), len(self.load.failed)
        yield
        eventually(f"{size} members after the step {name!r}", lambda: self.is_settled(size))
        took, visits = time.monotonic() - began, len(self.load.visits)
        colors = len(self.load.colors)
        time.sleep(FOLLOW_S)
        eventually("visits are counted", lambda: len(self.load.visits) > visits)
        eventually("settings are saved", lambda: len(self.load.colors) > colors)
        self.job_check()
        self.writes_check()
        print(f"\n{name:<42} took {took:3.0f} s, longest pause {self.load.pause(began):5.2f} s, "
              f"{len(self.load.failed) - failed} failed", end="", file=sys.stderr, flush=True)

    def finish(self) -> None:
        self.load.close()
        self.writes_check()
        print(f"\n{len(self.load.visits) + len(self.load.colors)} acknowledged writes, and "
              f"{len(set(self.job_runs()))} holders of the job's lock", file=sys.stderr)
