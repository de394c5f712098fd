"""Starts in the place of etcd on what an image, a Pod or kubeadm has made of a data directory."""

import shutil
import signal
import subprocess
from pathlib import Path

import kernel
from as_etcd import STORE, MembersTestCase, ctl
from etcd_member import EtcdMember
from harness import DRAXD, cli_run, environment
from takeover import contents

# The capability lets the member find its program in a build folder that only root may enter.
AS_ANOTHER_USER = ["setpriv", "--reuid=61001", "--regid=61002", "--clear-groups",
                   "--pdeathsig=keep", "--inh-caps=+dac_read_search",
                   "--ambient-caps=+dac_read_search"]
FLAT = "member is not the data"


def setUpModule() -> None:
    kernel.require("mount-namespaces", kernel.mounts_enter)


class Containers(MembersTestCase):
    def filled(self) -> EtcdMember:
        member = self.member().start()
        self.assertEqual(ctl(member, "put k kept"), "OK\n")
        return member

    def in_an_image(self, *folders: str) -> EtcdMember:
        """A member whose data directory was restored and confirmed while its image was built."""
        top = Path(self.directory())
        for name in "upper", "work", "container":
            (top / name).mkdir()
        ctl(self.filled(), f"snapshot save {top}/saved")
        self.assertEqual(cli_run("snapshot", "restore", f"{top}/saved", f"{top}/image/data")[0], 0)
        subprocess.run([DRAXD, "confirm-restore", "--home", top / "image/data"], env=environment(),
                       check=True, timeout=60)
        for name in folders:
            (top / "image/data" / name).mkdir()
        options = f"lowerdir={top}/image,upperdir={top}/upper,workdir={top}/work,redirect_dir=off"
        kernel.require("overlayfs", lambda: kernel.command(
            "mount", "-t", "overlay", "-o", options, "overlay", f"{top}/container"))
        self.addCleanup(kernel.command, "umount", "--lazy", f"{top}/container")
        member = self.member()
        member.home = f"{top}/container/data"
        return member

    def test_a_store_in_an_image_stays_flat(self) -> None:
        member = self.in_an_image()
        for _ in range(2):
            self.assertEqual(ctl(member.restart(), "get k"), "k\nkept\n")
            self.assertIn(FLAT, "\n".join(member.process.lines()))
        self.assertTrue(Path(member.home, "member").is_file())
        self.assertEqual(len(list(Path(member.home).glob("confirmed-*"))), 1)

    def test_but_not_beside_a_folder_member(self) -> None:
        member = self.in_an_image("member")
        journal = contents(f"{member.home}/journal")
        self.assertEqual(member.start(wait=False).process.wait(60), 73)
        member.log_wait("cannot put the store into")
        self.assertEqual(contents(f"{member.home}/journal"), journal)

    def test_another_user_reads_the_secret_through_its_group(self) -> None:
        member = self.filled()
        member.stop()
        subprocess.run(["sh", "-ec", "chgrp -R 61002 .; chmod -R g+rwX ."], cwd=member.base,
                       check=True)
        member.prefix = AS_ANOTHER_USER
        member.start().log_wait("cannot reset the mode", "from 0660")
        member.kill("storage")
        member.log_wait("starting it again")
        self.assertEqual(ctl(member, "get k"), "k\nkept\n")
        member.stop()
        member.env["DRAX_KEY"] = f"{member.home}/{STORE}/drax.key"
        self.assertIn("chmod 600", self.refusal(member))

    def test_a_copy_of_a_running_member_starts_with_a_warning(self) -> None:
        member, copy = self.filled(), self.member()
        member.restart()  # so that the state is flushed, and is not copied in the middle of a write
        member.kill("storage", signal.SIGSTOP)  # or a file could vanish while it is being copied
        shutil.copytree(f"{member.home}/member", f"{copy.home}/member",
                        ignore=shutil.ignore_patterns("*.ipc", "*.tmp", "spare"))
        member.kill("storage", signal.SIGCONT)
        self.assertEqual(ctl(member, "put k later"), "OK\n")
        shutil.copy(f"{member.home}/{STORE}/synced", f"{copy.home}/{STORE}")
        member.stop()
        copy.start().log_wait("lacks the log entries")
        self.assertEqual(ctl(copy, "put other value") + ctl(copy, "get k"), "OK\nk\nkept\n")
