"""MIGRATING.md: both columns of its table are run, one on etcd and one on Drax."""

import base64
import json
import os
import re
import select
import signal
import subprocess

from etcd_member import EtcdMember
from harness import BIN, DraxTestCase, environment
from installed import SOURCE
from wire import key_bytes

PAGE = (SOURCE / "docs/reference/MIGRATING.md").read_text(encoding="utf-8")
ROWS = re.findall(r"^\| (.+?) \| `(.+)` \| `(.+)` \|$", PAGE.replace(r"\|", "|"), re.M)
# The tasks in the order of the test. The page leaves out those with one command for both programs.
TASKS = {
    "write a key": "put app/color blue",
    "read a key": None,
    "read a key as JSON": None,
    "create a key if it is absent": None,
    "list keys and values": None,
    "list keys only": None,
    "count keys": None,
    "watch a prefix": None,
    "grant a lease": None,
    "attach a key to the lease": "put app/up yes --lease $LEASE",
    "renew the lease": None,
    "revoke the lease": "lease revoke $LEASE",
    "run a command under a lock": "lock job echo mine",
    "campaign in an election": "elect boss m1",
    "make a backup": "snapshot save backup",
    "delete a key": "del app/id",
    "delete a prefix": None,
    "list the members": "member list",
    "show the status of all members": None,
    "check health": None,
}
ENDLESS = ("watch a prefix", "campaign in an election")
# What both print. The other rows show in what the stores hold.
PRINTED = {
    "read a key": r"^blue\n$",
    "read a key as JSON": r'"value": ?"(blue|Ymx1ZQ==)"',
    "list keys and values": r"^app/color\sblue\sapp/id\s7\s$",
    "list keys only": r"^app/color\s+app/id\s+$",
    "count keys": r"^2\n$",
    "watch a prefix": r"app/color\sblue",
    "renew the lease": "600",
    "run a command under a lock": "mine",
    "campaign in an election": r"\d",
    "list the members": "127.0.0.1",
    "show the status of all members": "LEADER",
    "check health": r"\bhealthy",
}


class Coming(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.drax = self.node()
        self.folders = {"etcdctl": self.directory(), "drax-cli": self.directory()}
        etcd = EtcdMember()
        self.addCleanup(etcd.close)
        etcd.start()
        self.variables = {
            "PATH": f"{BIN}:{os.environ['PATH']}",
            "ETCDCTL_ENDPOINTS": etcd.url,
            "DRAX_ENDPOINTS": self.drax.addr,
        }

    def typed(self, program: str, rest: str, lease: str = "", until: str | None = None) -> str:
        """What it prints. With `until`, Ctrl-C comes when that has been printed."""
        with subprocess.Popen(
            ["bash", "-o", "pipefail", "-c", f"{program} {rest}"],
            env=environment({**self.variables, "LEASE": lease}),
            cwd=self.folders[program],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        ) as process:
            try:
                assert process.stdout
                printed = ""
                while until and not re.search(until, printed):
                    self.assertTrue(select.select([process.stdout], [], [], 60)[0], printed)
                    more = os.read(process.stdout.fileno(), 4096)
                    self.assertTrue(more, printed)
                    printed += more.decode()
                if until:
                    process.send_signal(signal.SIGINT)
                printed += process.communicate(timeout=60)[0].decode()
            finally:
                process.kill()
        self.assertTrue(until or process.returncode == 0, printed)
        return printed

    def same_check(self) -> None:
        theirs = json.loads(self.typed("etcdctl", "get '' --prefix -w json")).get("kvs", [])
        ours = self.drax.call("range", "", "")["pairs"]
        self.assertEqual(
            [[key_bytes(pair["key"]), pair["value"]] for pair in ours],
            [[base64.b64decode(kv.get(part, "")) for part in ("key", "value")] for kv in theirs],
        )

    def test_twenty_things(self) -> None:
        table = {what: (theirs, ours) for what, theirs, ours in ROWS}
        self.assertEqual(list(table), [what for what, same in TASKS.items() if not same])
        self.assertLessEqual(set(PRINTED), set(TASKS))
        leases: dict[str, str] = {}
        for what, same in TASKS.items():
            theirs, ours = (same, same) if same else table[what]
            with self.subTest(what):
                self.assertLessEqual(len(ours), len(theirs))
                for program, rest in ("etcdctl", theirs), ("drax-cli", ours):
                    until = PRINTED[what] if what in ENDLESS else None
                    printed = self.typed(program, rest, leases.get(program, ""), until)
                    if what in PRINTED:
                        self.assertRegex(printed, PRINTED[what])
                    if what == "grant a lease":
                        leases[program] = printed.removeprefix("lease").split()[0]
                self.same_check()
        self.assertEqual(self.typed("drax-cli", "snapshot check backup"), "ok\n")

    def test_keys_come_from_etcd(self) -> None:
        lease = self.typed("etcdctl", "lease grant 600").split()[1]
        for pair in "/a/b dGV4dA==", "empty ''", r"$'\xff' $'\xfe\r\n'", "up 1 --lease $LEASE":
            self.typed("etcdctl", f"put {pair}", lease)
        command = re.findall("^etcdctl (.*import)$", PAGE, re.M)[0]
        refusal = self.typed("etcdctl", f"{command} && exit 1 || true")
        self.assertRegex(refusal, r"keys with a lease.*--format etcd \(0 keys imported")
        printed = self.typed("etcdctl", f"{command} --format etcd")
        self.assertRegex(printed, "(?s)imported 4 keys.*1 of them had a lease")
        self.same_check()
