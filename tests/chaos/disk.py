"""A node's home on a real file system of its own that can lose its power and fill up.

Owns: an image, its loop device, a file system on it and where that is mounted. Must not know: nodes.

States: mounted -> cut (every access fails) -> unmounted -> recovered -> checked -> mounted.
"""

import contextlib
import os
import pathlib
import shutil
import subprocess
import tempfile
import time
import unittest

import kernel
from harness import UNCLOSED

IMAGE_BYTES = 192 << 20
UNMOUNT_S = 10
FILLER = "filler"
WRITTEN_BYTES = 1 << 20  # the filler writes this last part, to get every block
SECTORS_WRITTEN_FIELD = 6  # of /sys/block/DEVICE/stat, counted from 0


def enter():
    """Before the first Disk; from the main thread, before there is any other."""
    kernel.require("mount-namespaces", kernel.mounts_enter)


class Disk:
    """An ext4 without blocks that are reserved for root."""

    PREFIX: tuple[str, ...] = ()  # of a command that uses the disk

    def __init__(self, size=IMAGE_BYTES):
        self.path = tempfile.mkdtemp(prefix="drax-disk-")
        self.device = None
        UNCLOSED.append(self)
        try:
            self.device, self.device_path = kernel.require("loop-devices", lambda: self.attach(size))
            self.format()
            self.mount()
        except BaseException:
            self.close()
            raise

    def attach(self, size):
        with tempfile.TemporaryFile(dir=self.path) as image:
            image.truncate(size)
            return kernel.loop_attach(image.fileno())

    def format(self) -> None:
        kernel.command("mkfs.ext4", "-q", "-F", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0",
                       self.device_path)

    def mount(self):
        kernel.command("mount", "-t", "ext4", "-o", "noatime", self.device_path, self.path)

    def unmount(self):
        self.when_unused("umount")

    def remount_read_only(self) -> None:
        self.when_unused("mount", "-o", "remount,ro")

    def when_unused(self, *command: str) -> None:
        """Repeats `command` on the mount point while that is busy. An ended process's mapped files
        stay open while another program, such as a parallel test, reads its entry in /proc."""
        deadline = time.monotonic() + UNMOUNT_S
        while True:
            try:
                kernel.command(*command, self.path)
                return
            except OSError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.02)

    def names_commit(self) -> None:
        """On ext4, the sync of any changed file makes all names durable, but no other contents."""
        with pathlib.Path(self.path, "other").open("ab", buffering=0) as other:
            other.write(b"x")
            os.fsync(other.fileno())

    def cut(self):
        """From here on nothing more reaches the device, not even what the file system's journal
        holds in memory."""
        kernel.require("ext4-shutdown", lambda: kernel.file_system_cut(self.path))

    def repower(self):
        """After a cut or `remount,abort`, once nobody holds a file: recovers and mounts what is on
        the device, as a boot does."""
        self.unmount()
        self.cache_drop()
        # This replays the journal and frees orphaned files. 1 means that it has mended something.
        self.e2fsck("-p", 0, 1)
        self.e2fsck("-fn", 0)  # a full check, which -p skips if no error is recorded
        self.mount()

    def cache_drop(self) -> None:
        """The loop device stays open, so its page cache outlives the unmount. That cache can have
        group descriptors that were never committed, and e2fsck would take them for the disk's.

        The flush also writes dirty pages, which a power cut would lose. The unmount leaves none."""
        before = self.sectors_written()
        kernel.command("blockdev", "--flushbufs", self.device_path)
        if self.sectors_written() != before:
            raise AssertionError(f"dropping the cache of {self.device_path} wrote to its image")

    def sectors_written(self) -> int:
        counters = pathlib.Path("/sys/block", os.path.basename(self.device_path), "stat")
        return int(counters.read_text("ascii").split()[SECTORS_WRITTEN_FIELD])

    def e2fsck(self, option: str, *good_codes: int) -> None:
        checked = subprocess.run(["e2fsck", option, self.device_path], capture_output=True, text=True, check=False)
        if checked.returncode not in good_codes:
            raise AssertionError(f"e2fsck: {checked.stdout}{checked.stderr}")

    def free_bytes(self):
        found = os.statvfs(self.path)
        return found.f_bavail * found.f_frsize

    def fill(self, leave=0):
        """A foreign file takes all space but `leave` bytes, to the last block."""
        self.take(self.free_bytes() - leave - WRITTEN_BYTES)
        fd = os.open(os.path.join(self.path, FILLER), os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        try:
            block = 1 << 20
            while block >= 512:
                while self.free_bytes() > leave + block or (leave == 0 and block < 4096):
                    if not self.write_some(fd, block):
                        break
                block //= 2
        finally:
            os.close(fd)

    def take(self, wanted: int) -> None:
        """The foreign file grows by at most `wanted` bytes. They are only allocated, because
        writing them takes seconds, in which the node flushes and compacts."""
        with pathlib.Path(self.path, FILLER).open("ab") as filler:
            fd = filler.fileno()
            for bits in range(26, 11, -2):
                with contextlib.suppress(OSError):
                    while wanted >= 1 << bits:
                        os.posix_fallocate(fd, os.fstat(fd).st_size, 1 << bits)
                        wanted -= 1 << bits

    @staticmethod
    def write_some(fd, count):
        try:
            return os.write(fd, bytes(count)) == count
        except OSError:
            return False

    def drain(self):
        """The foreign file goes."""
        with contextlib.suppress(FileNotFoundError):
            os.unlink(os.path.join(self.path, FILLER))

    def close(self):
        if self in UNCLOSED:
            UNCLOSED.remove(self)
        if os.path.ismount(self.path):
            with contextlib.suppress(OSError):
                self.unmount()
        if self.device is not None:
            os.close(self.device)
            self.device = None
        if not os.path.ismount(self.path):
            shutil.rmtree(self.path, ignore_errors=True)


class DefaultDisk(Disk):
    """A file system as mkfs makes it. A test is skipped if the kernel lacks it.

    mkfs refuses an XFS below 300 MiB, and has other defaults for an ext4 below 512 MiB."""

    KIND: str
    OPTIONS = "defaults"
    UNREPORTED_BYTES = 1 << 30  # the filler also tries to take space that does not count as free

    def format(self) -> None:
        kernel.command(f"mkfs.{self.KIND}", "-q", self.device_path)

    def mount(self) -> None:
        try:
            kernel.command("mount", "-t", self.KIND, "-o", self.OPTIONS, self.device_path, self.path)
        except OSError:
            if self.KIND in pathlib.Path("/proc/filesystems").read_text("ascii").split():
                raise
            raise unittest.SkipTest(f"the kernel has no {self.KIND}") from None

    def free_bytes(self) -> int:
        kernel.command("sync", "-f", self.path)  # until then, btrfs reports an old number
        return int(super().free_bytes())

    def fill(self, leave: int = 0) -> None:
        self.take(self.free_bytes() - leave + (0 if leave else self.UNREPORTED_BYTES))


class Ext4(DefaultDisk):
    """Neither the node nor the filler may use the reserved 5%, as if they did not run as root."""

    KIND = "ext4"
    OPTIONS = "resuid=1"
    PREFIX = ("setpriv", "--bounding-set=-sys_resource", "--inh-caps=-sys_resource")
    UNREPORTED_BYTES = 0


class Xfs(DefaultDisk):
    KIND = "xfs"


class Btrfs(DefaultDisk):
    KIND = "btrfs"

    def drain(self) -> None:
        """btrfs frees a deleted file's space only at its next commit, which can take 30 s."""
        super().drain()
        subprocess.run(["sync", "--file-system", self.path], check=True)
