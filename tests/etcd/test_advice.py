"""What a node advises in the place of etcd works there (broker/text/etcd_terms.h)."""

import re
import shlex
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import keyed
from as_etcd import LINK, STORE, MembersTestCase, attempt, ctl
from etcd_member import EtcdMember, members_start
from harness import BIN, DRAXD, PATIENCE_S, Process, environment, ports_find, wait_until

TOP = Path(__file__).resolve().parents[2]
TABLE = TOP / "broker/text/etcd_terms.c"
TERMS = dict(re.findall(r'\{"(--[\w-]+)", "(.*)"\}', TABLE.read_text()))
FLAG = r"(?<![\w-])--[a-z][a-z0-9-]*"
# These describe draxd's own command line, or belong to an embedded node.
NOT_AS_ETCD = r"config/(help|table|flags|etcd_flags)\.|actors/node/"
# --home is a flag of the advised commands. `etcd` cannot cause the messages that name the others.
NOT_REWORDED = {"--home", "--help", "--actors", "--as-etcd"}


def messages() -> Iterator[str]:
    """All string literals of a node's source code."""
    for part in "actors", "broker", "store":
        for path in (TOP / part).rglob("*.[ch]"):
            if not re.search(NOT_AS_ETCD, str(path)):
                code = re.sub(r"""(?s)/\*.*?\*/|'"'""", "", path.read_text())
                yield from re.findall(r'"((?:[^"\\\n]|\\.)*)"', code)


def help_text(program: str) -> str:
    return subprocess.check_output([program, "--help"], env=environment(), text=True)


class Advice(MembersTestCase):
    def test_each_flag_in_a_message_is_one_that_etcd_takes(self) -> None:
        draxd = help_text(DRAXD)
        read = re.findall(FLAG, help_text(LINK).split("Flags that")[1])  # not ignored or refused
        named = {flag for message in messages() for flag in re.findall(FLAG, message)}
        flags = named & set(re.findall(rf"(?m)^  ({FLAG})", draxd)) - NOT_REWORDED
        self.assertGreater(len(flags), 15)
        for flag in flags | set(TERMS):
            for word in re.findall(rf"{FLAG}|DRAX_\w+", TERMS.get(flag, flag)):
                if word.startswith("DRAX_"):
                    self.assertRegex(draxd, f"{flag} .*{word}\n")
                else:
                    self.assertIn(word, read)

    def test_the_help_describes_this_mode(self) -> None:
        text = help_text(LINK)
        self.assertRegex(text, "(?s)^Usage: etcd .*DRAX_KEY.* --data-dir .* --force-new-cluster")
        self.assertFalse(set(re.findall(FLAG, text)) & set(TERMS))

    def test_errors_in_the_settings(self) -> None:
        self.assertIn("'--key' is not a flag", attempt("--log-format=json", "--key=x"))
        self.assertIn("--cert-file needs --key-file", attempt(DRAX_ETCD_CERT="/c"))

    def test_a_client_port_that_may_be_another_members_raft_port(self) -> None:
        [port] = ports_find(1)
        url = f"http://127.0.0.1:{port}"
        flags = [f"--listen-client-urls={url}", f"--advertise-client-urls={url}"]
        with socket.create_server(("127.0.0.1", port)):
            member = Process([LINK, f"--data-dir={self.directory()}/data", *flags])
            self.addCleanup(member.close)
            said = member.line_wait(lambda line: "cannot listen" in line, PATIENCE_S)
        self.assertRegex(said, "its Raft address, .* --listen-peer-urls .* set DRAX_RAFT_ADDR")

    def follow(self, member: EtcdMember, command: str, text: str) -> None:
        [line] = re.findall(rf"draxd ({command}(?: \d+)? --home DATA_DIR)", text)[-1:]
        words = shlex.split(line.replace("DATA_DIR", member.home))
        subprocess.run([f"{BIN}/draxd", *words], env=environment(), check=True, timeout=PATIENCE_S)

    def test_a_repair_command_acts_on_the_members_directory(self) -> None:
        member = self.member(flags=["--log-format=json"]).start()
        member.stop()
        Path(member.home, STORE, "identity").write_text("")
        self.follow(member, "set-aside", self.refusal(member))
        self.assertEqual(ctl(member.start(), "put k v"), "OK\n")

    def test_a_loss_is_accepted_as_advised(self) -> None:
        members = self.several(3)
        members_start(members)
        self.assertEqual(ctl(members[0], "put k v"), "OK\n")
        for member in members:
            self.assertEqual(ctl(member, "get k"), "k\nv\n")
        for member in members:
            member.stop()
        for member in members[:2]:
            subprocess.run("mv member old && cp -a old member", shell=True, cwd=member.home,
                           check=True)
            member.start(wait=False).log_wait("draxd accept-loss")
            member.stop()
            self.follow(member, "accept-loss", "\n".join(member.process.lines()))
        members[0].start(wait=False)
        self.assertEqual(ctl(members[1].start(), "get k"), "k\nv\n")

    def test_a_member_that_is_to_be_emptied_is_told_how_to_join(self) -> None:
        members = self.several(3)
        members_start(members)
        first, _, last = members
        number = ctl(last, "endpoint status").split(", ")[1]
        wait_until(lambda: "removed" in ctl(first, f"member remove {number}"), PATIENCE_S,
                   "the removal")
        advice = "all members in --initial-cluster, and --initial-cluster-state existing"
        last.log_wait("empty data directory", advice)
        wait_until(lambda: advice in keyed.cli("-o", "json", "status", endpoints=last.home),
                   PATIENCE_S, "the same advice in its status")
