"""Starts draxd in the place of etcd."""

import os
import subprocess
from typing import Any

from etcd_harness import ETCDCTL_ENV, EtcdTestCase, Secrets
from etcd_member import EtcdMember
from harness import BIN, DRAXD, environment, ports_find

LINK = os.path.join(BIN, "../as-etcd/etcd")
STORE = "member/snap/db"  # in the data directory
NOTE = "member/wal/README.drax"
TRANSLATED = "runs in the place of etcd"


def attempt(*flags: str, **variables: str) -> str:
    """What a start prints. It ends before it opens a port, because it has no data directory."""
    done = subprocess.run([DRAXD, "etcd", "--data-dir=/dev/null/data", *flags], timeout=60,
                          env=environment(variables), capture_output=True, text=True, check=False)
    assert done.returncode in ((73,) if TRANSLATED in done.stderr else (64, 78)), done
    return done.stderr


def ctl(member: EtcdMember, command: str, *flags: str) -> str:
    argv = ["etcdctl", f"--endpoints={member.url}", "--dial-timeout=30s", "--command-timeout=30s"]
    return subprocess.run([*argv, *flags, *command.split()], env=ETCDCTL_ENV, text=True, timeout=90,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False).stdout


def logins_enable(member: EtcdMember, *flags: str) -> None:
    for command in "put k private", "user add root:pw", "user grant-role root root", "auth enable":
        said = ctl(member, command, *flags)
    assert "Authentication Enabled" in said, said


class MembersTestCase(EtcdTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.secrets = Secrets()
        self.addCleanup(self.secrets.close)

    def member(self, name: str = "default", program: str = LINK, **options: Any) -> EtcdMember:
        member = EtcdMember(name, program, **options)
        self.nodes.append(member)
        self.addCleanup(member.close)
        return member

    def several(self, count: int, **options: Any) -> list[EtcdMember]:
        members = [self.member(f"m{number}", **options) for number in range(count)]
        for member, port in zip(members, ports_find(count, adjacent=2)):
            member.peer_url = member.peer_url.replace(member.raft_addr, f"127.0.0.1:{port}")
            member.cluster = members
        return members

    def refusal(self, member: EtcdMember) -> str:
        self.assertEqual(member.start(wait=False).process.wait(60), 78)
        member.process.close()
        return "\n".join(member.process.lines())
