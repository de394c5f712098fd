"""The commands of AS-ETCD.md do what the page says. test_kubeadm_move.py runs them with kubeadm."""

from as_etcd import LINK
from etcd_member import ETCD, EtcdMember
from harness import wait_until
from operated import OperatedTestCase, steps
from programs import PATIENCE_S

JOIN_FLAGS = "--initial-cluster=$CLUSTER --initial-cluster-state=existing\n"  # as in rejoin()


class Page(OperatedTestCase):
    def one_move(self, *flags: str) -> EtcdMember:
        (member,) = self.found(ETCD, flags=flags)
        self.stop(member)
        member.program = LINK
        self.start(member)
        (health,) = steps("## Move one member")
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
        wait_until(lambda: self.sh(member, listing).count("voter") == len(member.cluster),
                   PATIENCE_S, "all members to vote", interval=0.2)

    def test_the_version_names_drax(self) -> None:
        (version,) = steps("# In the place of etcd")
        self.assertIn("Drax", self.sh(self.member(), version))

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
        (undo,) = steps("## The data directory")
        self.sh(member, f'OLD=$(draxd set-aside --home "$DATA")\n{undo}')
        self.start(member)
        self.keys_are("old", member)

    def test_one_member_returns_to_etcds_files(self) -> None:
        member = self.one_move()
        self.stop(member)
        (move_back,) = steps("### Take over a data directory")
        self.sh(member, move_back)
        member.program = ETCD
        self.start(member)
        self.keys_are("old", member)

    def test_several_members_move_and_go_back(self) -> None:
        members = self.found(ETCD, 3)
        key_new, save, move_aside, restore, flags, _ = steps("## Move several members")
        self.sh(members[0], key_new + save)
        self.stop(*members)
        for member in members:
            self.sh(member, move_aside)
            member.program = LINK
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
        self.sh(third, set_aside + add_again, through=second)
        self.assertEqual(flags, JOIN_FLAGS)
        self.rejoin(third)
        self.voters_wait(first)
        self.put(third, "new")
        self.keys_are("old new", *members)

    def test_securing_the_peer_ports_keeps_clients_in(self) -> None:
        members = self.found(LINK, 3)
        for member in members:
            self.stop(member)
            member.env["DRAX_KEY"] = self.secrets.key_file
            self.start(member)
        (key_on,) = steps("## Flags")
        self.repeat(members[0], key_on)
        self.assertRegex(self.sh(members[0], 'drax-cli --endpoints "$DATA" status'), r"keys\s+on")
        self.keys_are("old", *members)
