"""The manual's steps from the archive to a service, on machines without Drax's libraries."""

import os
import shutil
from pathlib import Path

import test_systemd
from machine import CONFIGURE, PREPARE
from root import Root, manual


class Archive(test_systemd.MachinesTestCase):
    def test_it_takes_a_bundle_and_makes_a_backup(self) -> None:
        root = Root("archive", PREPARE)
        root.run(CONFIGURE)
        (archive,) = Path(os.environ["DRAX_DIST"]).glob("*.tar.gz")
        shutil.copy(archive, root.path / "root")
        self.machines_boot(root, 2)
        unpack, service, *_ = manual("The archive")
        self.everywhere(unpack + service)
        first = self.machines[0]
        first.run("drax-cli bundle new cluster m1 m2")
        for host in "m1", "m2":
            first.run(test_systemd.INSTALL_ON.format(host))
        self.everywhere("systemctl is-enabled drax; systemctl is-enabled drax-backup.timer")
        first.run("systemctl start drax; drax-cli put color blue")
        # Whichever node comes first makes the day's backup.
        backups = self.everywhere("systemctl start drax-backup; ls /var/backups/drax")
        self.assertIn(".snapshot\n", "".join(backups))
        maker = self.machines[0 if ".snapshot\n" in backups[0] else 1]
        self.assertEqual(maker.run("drax-cli snapshot check /var/backups/drax/*.snapshot"), "ok\n")
