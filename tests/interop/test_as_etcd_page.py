"""The commands of AS-ETCD.md and MIGRATING.md do and print what the pages say.

test_kubeadm_move.py runs them with kubeadm."""

import re
import shlex

from as_etcd import LINK
from etcd_member import ETCD, EtcdMember
from harness import wait_until
from manual import DOCS, page_steps
from operated import GUIDE, REFERENCE, OperatedTestCase, steps
from programs import PATIENCE_S

JOIN_FLAGS = "--initial-cluster=$CLUSTER --initial-cluster-state=existing\n"  # as in rejoin()
TEXT = (DOCS / GUIDE).read_text(encoding="utf-8")
SHOWN = {step.command: step.shown for heading in re.findall(r"^#+ .*", TEXT, re.M)
         for step in page_steps(heading, GUIDE) if step.shown}
# What differs between two runs: omitted text, the data directory, addresses, ids and counters.
VARIABLE = re.compile(r"\.\.\.|/var/lib/etcd/default|\b(?:m\d|127\.0\.0\.1):\d+"
                      r"|(?<![\w.])[\da-f]*\d[\da-f]*(?!\S)")
TRIAL_ADDR = "127.0.0.1:2479"


def shown_pattern(shown: str) -> str:
    """A line `...` stands for any lines."""
    lines = (r"(?:.*\n)*" if line == "..." else
             ".*".join(r"\s+".join(map(re.escape, re.split(r"\s+", part)))
                       for part in VARIABLE.split(line)) + r"\n"
             for line in shown.splitlines())
    return rf"\A{''.join(lines)}\Z"


class Page(OperatedTestCase):
    def sh(self, member: EtcdMember, commands: str, through: EtcdMember | None = None) -> str:
        """Also compares the output of a block with the page's."""
        printed = super().sh(member, commands, through)
        if commands in SHOWN:
            self.assertRegex(printed, shown_pattern(SHOWN[commands]), commands)
        return printed

    def error_check(self, quoted: str, printed: str) -> None:
        self.assertIn(f"`{quoted}`", " ".join(TEXT.split()))
        self.assertIn(quoted, printed)

    def failure_check(self, member: EtcdMember, commands: str, quoted: str) -> None:
        done = self.attempt(member, commands)
        self.assertNotEqual(done.returncode, 0, commands)
        self.error_check(quoted, done.stderr)

    def trial_check(self, member: EtcdMember) -> None:
        """Starts Drax on the copy, reads the key and stops it."""
        *_, start, get = steps("## Try it on a copy")
        addr = self.member().addr
        printed = self.sh(member, f"""unset ETCDCTL_ENDPOINTS
            {start.strip()} >trial.log 2>&1 &
            trap 'kill $!; wait' EXIT
            until grep -qs 'ready to serve' trial.log; do kill -0 $!; sleep 0.1; done
            sed '/ready to serve/q' trial.log
            {get}""".replace(TRIAL_ADDR, addr))
        self.assertRegex(printed, shown_pattern(SHOWN[start] + SHOWN[get]))

    def one_move(self, *flags: str) -> EtcdMember:
        (member,) = self.found(ETCD, flags=flags)
        self.stop(member)
        member.program = LINK
        self.start(member)
        _, health = steps("## Move a single-member cluster")
        self.sh(member, health)
        self.put(member, "new")
        return member

    def go_back(self, *members: EtcdMember) -> None:
        save, restore = steps("## Go back to etcd")
        self.sh(members[0], save)
        self.stop(*members)
        for member in members:
            self.sh(member, restore)
            member.program = ETCD
        self.start(*members)

    def voters_wait(self, member: EtcdMember) -> None:
        listing = steps("## Move several members")[-1]
        wait_until(lambda: self.sh(member, listing.strip()).count("voter") == len(member.cluster),
                   PATIENCE_S, "all members to vote", interval=0.2)
        self.sh(member, listing)  # only now does it print what the page shows

    def test_the_version_names_drax(self) -> None:
        (version,) = steps("# Replace etcd with Drax")
        self.assertIn("Drax", self.sh(self.member(), version))

    def test_the_override_of_the_unit_starts_drax(self) -> None:
        override, _ = steps("## Move a single-member cluster")
        section, reset, start = override.splitlines()
        self.assertEqual((section, reset), ("[Service]", "ExecStart="))
        command = f"DAEMON_ARGS=--version\n{start.removeprefix('ExecStart=')}"
        self.assertIn("Drax", self.sh(self.member(), command))

    def test_a_trial_on_a_copy_leaves_etcd_alone(self) -> None:
        (member,) = self.found(ETCD)
        self.sh(member, "etcdctl put greeting hello")
        copy, restore, start, _ = steps("## Try it on a copy")
        on_etcds_data = start.replace("trial", '"$DATA"').replace(TRIAL_ADDR, self.member().addr)
        self.failure_check(member, on_etcds_data, "cannot take over etcd's data")
        self.stop(member)
        self.sh(member, copy.replace("/var/lib/etcd/default", '"$DATA"'))
        self.start(member)
        self.trial_check(member)
        self.sh(member, f"rm -r trial trial.log\n{restore}")
        self.trial_check(member)
        self.keys_are("old greeting", member)

    def test_etcd_panics_on_a_converted_directory_and_harms_nothing(self) -> None:
        member = self.one_move()
        self.stop(member)
        self.failure_check(member, steps("## Move a single-member cluster")[1], "the node is down")
        member.program = ETCD
        self.failure_check(member, shlex.join(member.argv()), "member/snap/db: is a directory")
        member.program = LINK
        self.start(member)
        self.keys_are("old new", member)

    def test_a_daily_backup_is_restored(self) -> None:
        (member,) = self.found(LINK)
        path = self.sh(member, steps("## Back up")[1]).strip()
        self.put(member, "after-the-backup")
        set_aside, restore = steps("## Restore a backup")
        self.failure_check(member, set_aside, "is in use")
        self.stop(member)
        self.sh(member, f"mv {path} backup.db")
        self.failure_check(member, restore, "there is a node's data already")
        self.backup_restore(member)
        self.assertEqual(self.sh(member, "etcdctl get a p --keys-only").split(), ["old"])

    def test_a_backup_without_a_quorum(self) -> None:
        survivor, lost = self.found(LINK, 2)
        self.stop(lost)
        save, _, rescue = steps("## Back up")
        self.failure_check(survivor, save, "this node cannot reach a working quorum")
        self.stop(survivor)
        self.sh(survivor, rescue)

    def test_one_member_moves_and_goes_back(self) -> None:
        member = self.one_move()
        self.go_back(member)
        self.keys_are("old new", member)

    def test_one_member_with_a_wal_dir_moves_and_goes_back(self) -> None:
        flag = f"--wal-dir={self.folder}/wal"
        member = self.one_move(flag)
        save, restore = steps("## Go back to etcd")
        self.sh(member, save)
        self.stop(member)
        self.sh(member, "mv wal stale\n" + restore.replace("--name", f"{flag} --name"))
        member.program = ETCD
        self.start(member)
        self.keys_are("old new", member)

    def test_one_member_restores_a_backup_after_its_move(self) -> None:
        member = self.one_move()
        self.sh(member, steps("## Back up")[0])
        self.put(member, "after-the-backup")
        self.stop(member)
        self.backup_restore(member)
        self.keys_are("old new", member)

    def test_set_aside_is_undone(self) -> None:
        (member,) = self.found(LINK)
        self.stop(member)
        (undo,) = steps("### The data directory", REFERENCE)
        self.sh(member, f'OLD=$(draxd set-aside --home "$DATA")\n{undo}')
        self.start(member)
        self.keys_are("old", member)

    def test_one_member_returns_to_etcds_files(self) -> None:
        member = self.one_move()
        self.stop(member)
        (move_back,) = steps("### To etcd's old files")
        self.sh(member, move_back)
        member.program = ETCD
        self.start(member)
        self.keys_are("old", member)

    def test_several_members_move_and_go_back(self) -> None:
        members = self.found(ETCD, 3)
        key_new, save, move_aside, restore, flags, _ = steps("## Move several members")
        self.sh(members[0], key_new)
        self.sh(members[0], save)
        self.stop(*members)
        for member in members:
            member.program = LINK
            self.error_check("--initial-cluster names several members", self.refusal(member))
            self.sh(member, move_aside)
            member.env["DRAX_KEY"] = f"{self.folder}/drax.key"
        self.sh(members[0], restore)
        self.assertEqual(flags, JOIN_FLAGS)
        self.rejoin(*members)
        self.voters_wait(members[0])
        self.put(members[2], "new")
        self.keys_are("old new", *members)
        self.go_back(*members)
        self.keys_are("old new", *members)

    def test_several_members_restore_a_backup_and_replace_one(self) -> None:
        first, second, third = members = self.found(LINK, 3)
        self.sh(first, steps("## Back up")[0])
        self.put(first, "after-the-backup")
        self.stop(*members)
        self.backup_restore(*members)
        self.voters_wait(first)

        set_aside, add_again, flags = steps("## Replace a member")
        self.stop(third)
        self.sh(third, set_aside)
        self.sh(third, add_again, through=second)
        self.assertEqual(flags, JOIN_FLAGS)
        self.rejoin(third)
        self.voters_wait(first)
        self.put(third, "new")
        self.keys_are("old new", *members)

    def test_securing_the_peer_ports_keeps_clients_in(self) -> None:
        members = self.found(LINK, 3)
        for member in members:
            self.stop(member)
            member.env |= {"DRAX_KEY": self.secrets.key_file, "DRAX_OPEN": "on"}
            self.start(member)
        (key_on,) = steps("### Logins and secrets", REFERENCE)
        self.repeat(members[0], key_on)
        self.assertRegex(self.sh(members[0], 'drax-cli --endpoints "$DATA" status'), r"keys\s+on")
        self.keys_are("old", *members)
