"""The manual's steps from the archive to a service, on a machine without Drax's libraries."""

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
        self.machines_boot(root, 1)
        (machine,) = self.machines
        unpack, service, *_ = manual("The archive")
        machine.run(unpack + service)
        machine.run("drax-cli bundle new cluster m1; " + test_systemd.INSTALL_ON.format("m1"))
        machine.run("systemctl start drax; drax-cli put color blue; systemctl start drax-backup")
        machine.run("systemctl is-enabled drax; systemctl is-enabled drax-backup.timer")
        checked = machine.run("drax-cli snapshot check /var/backups/drax/*.snapshot")
        self.assertEqual(checked, "ok\n")
