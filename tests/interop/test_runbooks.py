"""Replays what public runbooks and start scripts do to etcd's data directory, on etcd and on Drax.

The commands are our own, and each test credits the repository and file whose steps it follows. All
work on etcd. Where one does not work on Drax, the test shows how it fails, finds its row in
MIGRATING.md, and follows the remedy.
"""

from pathlib import Path

from as_etcd import LINK
from etcd_member import ETCD, EtcdMember
from manual import DOCS
from operated import REFERENCE, OperatedTestCase, steps

SAVE = "etcdctl snapshot save backup.db"
RESTORE = ('etcdutl snapshot restore backup.db --name "$NAME" --initial-cluster "$CLUSTER" '
           '--initial-advertise-peer-urls "$PEER_URL" --data-dir')
RESET = f'rm -r "$DATA"; {RESTORE} "$DATA"'
IS_EMPTY = 'test -z "$(ls -A "$DATA")"'
V2_BACKUP = 'ETCDCTL_API=2 etcdctl backup --data-dir "$DATA" --backup-dir copy'
MEMBER_ID = 'etcdctl member list | grep -F ", $PEER_URL," | cut -d, -f1'


class OnEtcd(OperatedTestCase):
    program = ETCD

    def differs(self, script: str, remedy: str) -> bool:
        """Whether Drax runs. The page must have a row that begins with `script`."""
        page = (DOCS / REFERENCE).read_text(encoding="utf-8")
        (row,) = (line for line in page.splitlines() if line.startswith(f"| {script}"))
        self.assertIn(remedy, row.split("|")[3])
        return self.program == LINK

    def backed_up(self, backup: str = SAVE, count: int = 1) -> list[EtcdMember]:
        """Stopped members with the keys `old` and `new`. The backup was made between the two."""
        members = self.found(self.program, count)
        self.sh(members[0], backup)
        self.put(members[0], "new")
        self.stop(*members)
        return members

    def starts_with(self, keys: str, *members: EtcdMember) -> None:
        self.start(*members)
        self.keys_are(keys, *members)

    def sh_fails(self, member: EtcdMember, commands: str) -> None:
        self.assertNotEqual(self.attempt(member, commands).returncode, 0, commands)

    def snapshot_remedy(self, member: EtcdMember) -> None:
        self.sh(member, steps("## Back up")[0])
        self.stop(member)
        self.sh(member, RESET)

    def add_again(self, member: EtcdMember, through: EtcdMember) -> None:
        self.repeat(member, f"etcdctl member remove $({MEMBER_ID})", through)
        self.repeat(member, 'etcdctl member add "$NAME" --peer-urls "$PEER_URL"', through)

    # ---- etcd-io/website: op-guide/recovery and op-guide/data_corruption of v3.5 ----

    def test_etcd_copies_the_database_file(self) -> None:
        (member,) = self.backed_up("true")
        copy = 'cp "$DATA/member/snap/db" backup.db'
        if self.differs("copies `member/snap/db` as a file", "#back-up"):
            self.sh_fails(member, copy)
            self.start(member)
            self.snapshot_remedy(member)
        else:
            self.sh(member, f"{copy}; {RESET} --skip-hash-check")
        self.starts_with("old new", member)

    def test_etcd_restores_on_every_member(self) -> None:
        members = self.backed_up(count=3)
        for member in members:
            self.sh(member, RESET)
        if self.differs("restores on every member", "#move-several-members"):
            move_aside, restore = steps("## Move several members")[2:4]
            for member in members:
                self.assertIn("several members", self.refusal(member))
                self.sh(member, move_aside)
            self.sh(members[0], "mv backup.db etcd.db\n" + restore.replace("--skip 0", ""))
            self.rejoin(*members)
        else:
            self.start(*members)
        self.keys_are("old", *members)

    def test_etcd_forces_a_new_cluster(self) -> None:
        survivor = self.backed_up("true", count=3)[0]
        survivor.flags = ["--force-new-cluster"]
        if self.differs("uses `--force-new-cluster`", "#back-up"):
            self.assertEqual(survivor.start(wait=False).process.wait(60), 64)
            survivor.process.close()
            survivor.flags = []
            self.sh(survivor, steps("## Back up")[2])
            self.backup_restore(survivor)
        else:
            self.start(survivor)
        self.keys_are("old new", survivor)

    def test_etcd_purges_a_members_state(self) -> None:
        first, _, member = self.found(self.program, 3)
        self.stop(member)
        self.put(first, "new")
        self.sh(member, 'cp -a "$DATA" copy; mv "$DATA/member/snap" purged')
        self.rejoin(member)
        self.keys_are("old new", member)

    def test_etcd_purges_the_state_of_its_only_member(self) -> None:
        """etcd replays its log, if that is still complete."""
        (member,) = self.backed_up("true")
        self.sh(member, 'mv "$DATA/member/snap" purged')
        if self.differs("moves only `member/snap` away", "Move it back"):
            self.assertIn("the data is missing", self.refusal(member))
            self.sh(member, 'mv purged "$DATA/member/snap"')
        self.starts_with("old new", member)

    def test_etcd_replaces_a_member(self) -> None:
        first, _, member = self.found(self.program, 3)
        self.stop(member)
        self.sh(member, 'cp -a "$DATA" copy; rm -r "$DATA"')
        self.add_again(member, first)
        self.rejoin(member)
        self.put(member, "new")
        self.keys_are("old new", first, member)

    # ---- kubernetes/kubernetes ----

    def test_kubeadm_rolls_back_an_upgrade(self) -> None:
        """cmd/kubeadm/app/phases/upgrade/staticpods.go. Newer releases delete `member` first."""
        (member,) = self.backed_up('cp -r "$DATA/." copy')
        self.sh(member, 'rm -r "$DATA/member"; cp -r copy/. "$DATA"')
        self.starts_with("old", member)

    def test_older_kubeadm_copies_its_backup_into_the_directory(self) -> None:
        """The same file. The copy lands in a subdirectory, so nothing is rolled back."""
        (member,) = self.backed_up('mkdir copy; cp -r "$DATA" copy')
        self.sh(member, 'cp -r copy "$DATA"')
        self.starts_with("old new", member)

    def test_kubernetes_swaps_in_a_restored_directory(self) -> None:
        """The script restore-from-backup in cluster/"""
        (member,) = self.backed_up()
        self.sh(member, f'{RESTORE} restored; mkdir next; mv restored/member next\n'
                        'echo 3.5.30/etcd3 >next/version.txt; mv "$DATA" damaged; mv next "$DATA"')
        self.starts_with("old", member)

    # ---- OpenShift ----

    def test_openshift_moves_member_away_and_restores(self) -> None:
        """openshift/cluster-etcd-operator: the script cluster-restore in bindata/etcd/"""
        (member,) = self.backed_up()
        self.sh(member, f'test -d "$DATA/member"; mv "$DATA/member" kept; {IS_EMPTY}; {RESET}')
        self.starts_with("old", member)

        self.stop(member)  # the second time, to return to what the first has kept
        self.sh(member, 'mv "$DATA/member" unwanted')
        if self.differs("expects nothing beside `member`", "Move them elsewhere"):
            self.sh_fails(member, IS_EMPTY)
            self.sh(member, 'mv "$DATA/before-drax-1" .')
        self.sh(member, f'{IS_EMPTY}; mv kept "$DATA/member"')
        self.starts_with("old new", member)

    def test_hypershift_restores_only_into_an_empty_directory(self) -> None:
        """openshift/hypershift: the script etcd-init of the control plane operator"""
        (member,) = self.backed_up()
        before_start = f"if {IS_EMPTY}; then {RESET}; fi"
        self.sh(member, before_start)
        self.starts_with("old new", member)
        self.stop(member)
        self.sh(member, f'rm -r "$DATA/member"; {before_start}')
        self.starts_with("old", member)

    def test_openshift_ansible_backs_up_the_log_and_the_database(self) -> None:
        """openshift/openshift-ansible: roles/etcd/tasks/backup/backup.yml"""
        (member,) = self.found(self.program)
        backup = f'{V2_BACKUP}; cp -a "$DATA/member/snap/db" copy/member/snap/'
        if self.differs("runs `etcdctl backup`", "#back-up"):
            self.sh_fails(member, backup)
            self.snapshot_remedy(member)
        else:
            self.stop(member)  # so that the database has the key
            self.sh(member, f"{backup}; cp copy/member/snap/db backup.db\n"
                            f"{RESET} --skip-hash-check")
        self.starts_with("old", member)

    # ---- kubernetes-sigs/kubespray ----

    def test_kubespray_backs_up_before_a_change(self) -> None:
        """roles/etcd/handlers/backup.yml"""
        (member,) = self.found(self.program)
        backup = f'if test -e "$DATA/member"; then {V2_BACKUP}; fi; {SAVE}'
        if self.differs("runs `etcdctl backup`", "#back-up"):
            self.sh_fails(member, backup)
            backup = steps("## Back up")[0]
        self.sh(member, backup)
        self.stop(member)
        self.sh(member, RESET)
        self.starts_with("old", member)

    def test_kubespray_recovers_from_a_lost_quorum(self) -> None:
        """roles/recover_control_plane/etcd/tasks/recover_lost_quorum.yml, without a backup"""
        survivor, *lost = self.found(self.program, 3)
        self.stop(*lost)
        if self.differs("saves a snapshot without a quorum", "#back-up"):
            self.sh_fails(survivor, SAVE)
            self.stop(survivor)
            self.sh(survivor, steps("## Back up")[2])
        else:
            self.sh(survivor, SAVE)
            self.stop(survivor)
        survivor.cluster = [survivor]
        self.sh(survivor, RESET)
        self.starts_with("old", survivor)

    # ---- start scripts ----

    def test_bitnami_resets_all_modes(self) -> None:
        """bitnami/containers: the script libetcd of etcd 3.5"""
        (member,) = self.backed_up()
        self.sh(member, f'if {IS_EMPTY}; then {RESET}; else chmod -R 700 "$DATA"; fi')
        self.starts_with("old new", member)

    def test_bitnami_reads_the_log_of_a_trial_start(self) -> None:
        """The same file, with several members."""
        member = self.found(self.program, 3)[0]
        self.stop(member)
        self.starts_with("old", member)
        seen = any("TCP streaming connection with" in line for line in member.process.lines())
        self.assertNotEqual(seen, self.differs("waits for etcd's log", "without that script"))

    def test_k0smotron_replaces_a_member_without_a_database_file(self) -> None:
        """k0sproject/k0smotron: internal/controller/k0smotron.io/k0smotroncluster_etcd.go"""
        first, _, member = self.found(self.program, 3)
        self.stop(member)
        has_data = 'test -f "$DATA/member/snap/db"'
        if self.differs("tests `member/snap/db` with `-f`", "`-e`"):
            self.sh_fails(member, has_data)  # so the script would remove a healthy member
            has_data = has_data.replace("-f", "-e")
        self.sh(member, has_data)
        self.starts_with("old", member)

        self.stop(member)
        self.sh(member, 'rm -r "$DATA/member"')
        self.sh_fails(member, has_data)
        self.add_again(member, first)
        Path(member.home, "existing").touch()
        self.rejoin(member)
        self.keys_are("old", member)

    def test_gardener_validates_the_files(self) -> None:
        """gardener/etcd-backup-restore: pkg/initializer. etcdutl stands in for its check."""
        (member,) = self.backed_up()
        self.sh(member, 'test -d "$DATA/member/snap"; test -d "$DATA/member/wal"')
        validate = 'etcdutl snapshot status "$DATA/member/snap/db"'
        if self.differs("opens etcd's files", "Turn that step off"):
            self.sh_fails(member, validate)  # so the sidecar would restore its backup
        else:
            self.sh(member, f"if ! {validate}; then {RESET}; fi")
        self.starts_with("old new", member)

    # ---- of no particular project ----

    def test_a_copy_overwrites_newer_files(self) -> None:
        (member,) = self.backed_up('cp -r "$DATA/member" copy')
        self.starts_with("old new", member)  # so that some files have new names
        self.stop(member)
        copy_back = 'cp -rT copy "$DATA/member"'
        self.sh(member, copy_back)
        if self.differs("copies an old `member` over", "away first"):
            member.start(wait=False).process.line_wait(lambda line: "cannot start" in line, 60)
            self.stop(member)
            self.sh(member, f'mv "$DATA/member" mixed; {copy_back}')
        self.starts_with("old", member)

    def test_an_archive_of_member_is_a_backup(self) -> None:
        (member,) = self.backed_up("true")
        self.sh(member, 'tar -C "$DATA" -cSf copy.tar member; rm -r "$DATA/member"')
        self.starts_with("", member)
        self.stop(member)
        self.sh(member, 'rm -r "$DATA/member"; tar -C "$DATA" -xf copy.tar')
        self.starts_with("old new", member)


class OnDrax(OnEtcd):
    program = LINK
