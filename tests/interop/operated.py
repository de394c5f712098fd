"""Members of etcd, or of Drax in its place, that a test operates with shell commands.

The commands have the variables of AS-ETCD.md, and share one working directory."""

import os
import shlex
import subprocess
from collections.abc import Sequence

from as_etcd import LINK, MembersTestCase
from etcd_member import EtcdMember
from harness import BIN, environment, wait_until
from manual import page_blocks
from programs import ENVIRONMENT, PATIENCE_S
from real_etcd import ETCDUTL

GUIDE, REFERENCE = "AS-ETCD.md", "reference/MIGRATING.md"


def steps(heading: str, page: str = GUIDE) -> list[str]:
    return page_blocks(heading, page)


class OperatedTestCase(MembersTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.folder = self.directory()

    def attempt(self, member: EtcdMember, commands: str,
                through: EtcdMember | None = None) -> subprocess.CompletedProcess[str]:
        """etcdctl asks the member itself, or the one in `through`."""
        variables = {
            **ENVIRONMENT, **member.env, "PATH": f"{BIN}:{os.environ['PATH']}",
            "DATA": member.home, "NAME": member.name, "PEER_URL": member.peer_url,
            "CLUSTER": ",".join(f"{each.name}={each.peer_url}" for each in member.cluster),
            "ETCDCTL_ENDPOINTS": (through or member).url,
            "ETCDCTL_DIAL_TIMEOUT": "30s", "ETCDCTL_COMMAND_TIMEOUT": "30s"}
        variables.pop("DRAX_KEY", None)  # it is in the service's settings, and not in the shell
        script = commands.replace("etcdutl", shlex.quote(ETCDUTL))
        script = script.replace("/usr/libexec/drax/as-etcd", os.path.dirname(LINK))
        own = {name: value for name, value in environment(variables).items()
               if name in variables or not name.startswith("ETCDCTL_")}
        return subprocess.run(["bash", "-euo", "pipefail", "-c", script], cwd=self.folder,
                              env=own, timeout=PATIENCE_S, text=True,
                              capture_output=True, check=False)

    def sh(self, member: EtcdMember, commands: str, through: EtcdMember | None = None) -> str:
        done = self.attempt(member, commands, through)
        self.assertEqual(done.returncode, 0, f"{commands}\n{done.stdout}{done.stderr}")
        return done.stdout

    def repeat(self, member: EtcdMember, command: str, through: EtcdMember | None = None) -> None:
        """For a command that fails during an election, or soon after a change of members."""
        wait_until(lambda: self.attempt(member, command, through).returncode == 0, PATIENCE_S,
                   command, interval=0.5)

    def put(self, member: EtcdMember, key: str) -> None:
        self.repeat(member, f"etcdctl put {key} value")

    def found(self, program: str, count: int = 1, flags: Sequence[str] = ()) -> list[EtcdMember]:
        """A running cluster with the key `old`."""
        members = self.several(count, program=program, flags=flags)
        self.start(*members)
        self.put(members[0], "old")
        return members

    def start(self, *members: EtcdMember) -> None:
        for member in members:
            member.start(wait=False)
        for member in members:
            member.ready_wait()

    def stop(self, *members: EtcdMember) -> None:
        for member in members:
            member.process.popen.terminate()
            member.process.wait(PATIENCE_S)
            member.process.close()

    def rejoin(self, first: EtcdMember, *others: EtcdMember) -> None:
        """Starts members with the state `existing` and the whole list, `first` before the rest."""
        for member in first, *others:
            member.joins = True
        self.start(first)
        self.start(*others)

    def keys_are(self, keys: str, *members: EtcdMember) -> None:
        for member in members:
            self.repeat(member, "etcdctl endpoint health")
            self.assertCountEqual(self.sh(member, "etcdctl get '' --prefix --keys-only").split(),
                                  keys.split(), member.name)

    def backup_restore(self, *members: EtcdMember) -> None:
        """Restores backup.db on stopped members of Drax as the page says, and starts them."""
        set_aside, restore = steps("## Restore a backup")
        for member in members:
            self.sh(member, set_aside)
        self.sh(members[0], restore)
        self.start(members[0])
        for member in members[1:]:
            self.rejoin(member)
