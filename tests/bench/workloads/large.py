"""Fleets that are larger than their cluster. All instances are real, and share this machine."""

import contextlib
import os
import signal
import sys
import time
from collections.abc import Sequence

from crowd import Busy, Crowd
from fleet import HERE, MEMBERS_MAX
from store import Trial
from tools import Figures

STARTS_AT_ONCE = 50  # more would starve the members, which have the same few cores


def idle_crowd(trial: Trial, instances: int) -> tuple[Crowd, dict[str, list[Busy]]]:
    """Each instance has made one put. Also returns the instances by their standing."""
    crowd = trial.own(Crowd(0))
    crowd.served_wait(crowd.start(MEMBERS_MAX))
    while missing := instances - len(crowd.running):
        crowd.served_wait(crowd.start(min(missing, STARTS_AT_ONCE)))
    return crowd, crowd.settled_wait(MEMBERS_MAX)


def percent_used(crowd: Crowd, groups: Sequence[Sequence[Busy]], seconds: float) -> list[float]:
    """For each group: the share of one core that an instance uses on average."""
    def used_s() -> list[float]:
        return [sum(each.cpu_s() for each in group) / len(group) for group in groups]

    before, begin = used_s(), time.monotonic()
    crowd.sleep(seconds)
    took_s = time.monotonic() - begin
    return [100 * (now - then) / took_s for then, now in zip(before, used_s())]


def favor(instance: Busy) -> None:
    """Gives it the CPU time that it would have on a machine of its own."""
    for thread in os.listdir(f"/proc/{instance.process.pid}/task"):
        with contextlib.suppress(ProcessLookupError):
            os.setpriority(os.PRIO_PROCESS, int(thread), -10)


def calls(trial: Trial, instances: int, standing: str) -> Figures:
    crowd, found = idle_crowd(trial, instances)
    caller = found[standing][0]
    caller.process.send_signal(signal.SIGUSR1)
    ((put_us, get_us),) = crowd.wait(lambda: caller.said("measured"), "the calls", 0.5)
    return {"put_us": int(put_us), "get_us": int(get_us)}


def client(trial: Trial, instances: int, seconds: float) -> Figures:
    crowd, found = idle_crowd(trial, instances)
    (idle_percent,) = percent_used(crowd, [found["client"]], seconds)
    begin = time.monotonic()
    (python,) = crowd.start(1, [sys.executable, f"{HERE}/instance/prompt.py"])
    assert python.process.stdin
    python.process.stdin.write(b"(db := drax.open(**settings)).explain()\n")
    (answer,) = crowd.wait(lambda: python.said("answer"), "the start", 0.005, turns=False)
    assert "client" in answer, answer
    return {"idle_percent": idle_percent, "ready_s": time.monotonic() - begin}


def load(trial: Trial, instances: int, seconds: float) -> Figures:
    """The scale-in stops half of the client instances, and all members but the two measured."""
    crowd, found = idle_crowd(trial, instances)
    (leader,), member = found["leader"], found["spare"][0]
    for each in leader, member, *found["voter"]:
        favor(each)
    groups = [[leader], [member], found["client"]]
    figures = dict(zip(("leader_percent", "member_percent", "client_percent"),
                       percent_used(crowd, groups, seconds)))
    print(f"idle: {figures}", file=sys.stderr, flush=True)  # in case the scale-in never ends
    staying = {leader, member, *found["client"][::2]}
    before_s, begin = [leader.cpu_s(), member.cpu_s()], time.monotonic()
    crowd.stop([each for each in crowd.running if each not in staying])
    crowd.stopped_wait()
    crowd.wait(lambda: is_whole(leader, min(MEMBERS_MAX, len(staying))), "new members", 0.5)
    figures |= {"took_s": time.monotonic() - begin, "leader_s": leader.cpu_s() - before_s[0],
                "member_s": member.cpu_s() - before_s[1]}
    return figures


def is_whole(member: Busy, members: int) -> bool:
    roles = [each["role"] for each in member.status()["members"]]
    return len(roles) == members and roles.count("voter") == 3
