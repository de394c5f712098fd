"""Virtual machines that boot a clean root with its systemd, on a network of their own.

Each has a shell at its serial line, and a second disk, /dev/vdb, with an empty file system. m1 has
the hub that the others are plugged into.

The processor is emulated, so a machine is about 20 times slower than a real one, and it stalls
whenever the host is busy. Its clock runs at the normal speed. So the machines have longer timeouts
than the defaults, which would only measure the host."""

import base64
import os
import re
import select
import subprocess
import time
from pathlib import Path

from root import INSTALL, PACKAGES, Root, dependencies_install, run

SERVER = ("drax-*.deb", "libdrax0_*.deb", "libdrax-node0_*.deb")
PATIENCE_S = 120
ELECTION_TIMEOUT = "3s"
PREPARE = f"""
mkdir -p /etc/initramfs-tools/conf.d /usr/share/initramfs-tools/modules.d
echo MODULES=list >/etc/initramfs-tools/conf.d/few
printf '%s\\n' virtio_pci virtio_blk >/usr/share/initramfs-tools/modules.d/disks
{INSTALL} systemd-sysv dbus udev iproute2 curl linux-image-cloud-amd64
{INSTALL} openssh-server openssh-client etcd-client jq
: >/etc/machine-id
rm /etc/hostname
printf '%s\\n' '[Service]' 'ExecStart=/bin/sh -c "stty -echo -onlcr; echo @0@; cat | sh"' \\
    StandardInput=tty TTYPath=/dev/ttyS0 '[Install]' WantedBy=multi-user.target \\
    >/etc/systemd/system/serial.service
systemctl enable serial.service
"""
CONFIGURE = f"""
printf '%s\\n' '127.0.0.1 localhost' 10.9.0.{{'1 m1','2 m2','3 m3','4 m4'}} >/etc/hosts
mkdir -p /root/.ssh
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
printf '%s\\n' 'StrictHostKeyChecking no' 'LogLevel ERROR' >/root/.ssh/config
mkdir /etc/systemd/system/drax.service.d
printf '%s\\n' '[Service]' Environment=DRAX_ELECTION_TIMEOUT={ELECTION_TIMEOUT} \\
    >/etc/systemd/system/drax.service.d/slow.conf
systemctl mask getty-static.service getty@tty1.service systemd-logind.service
rm /etc/systemd/system/timers.target.wants/*
"""
# Every script begins with this. The manual uses ssh only to run drax-cli.
PROLOGUE = f"""export DRAX_RESTART_WAIT={PATIENCE_S} DEBIAN_FRONTEND=noninteractive
export ETCDCTL_DIAL_TIMEOUT={PATIENCE_S}s ETCDCTL_COMMAND_TIMEOUT={PATIENCE_S}s
apt() {{ command apt --yes "$@"; }}
ssh() {{ command ssh "$@" --timeout {PATIENCE_S}; }}
drax-cli() {{ command drax-cli --timeout {PATIENCE_S} "$@"; }}
"""
ENDED = re.compile(rb"@(\d+)@\n")


def root_make(name: str) -> Root:
    """With all that the server's packages depend on, because the machines reach no mirror. Those
    packages are the only ones in /packages."""
    packages = [path for pattern in SERVER for path in PACKAGES.glob(pattern)]
    root = Root(name, PREPARE, dependencies_install(packages))
    for path in (root.path / "packages").iterdir():
        if PACKAGES / path.name not in packages:
            path.unlink()
    root.run(CONFIGURE)
    return root


def disks_make(root: Root) -> list[Path]:
    """The system's disk and the empty one. No machine changes these files."""
    disks = [root.path.with_suffix(".system"), root.path.with_suffix(".data")]
    run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0", "-d", root.path, disks[0], "4G")
    run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0", disks[1], "2G")
    return disks


def network(root: Root, number: int) -> list[str]:
    def wire(end: int, server: str) -> str:
        return f"stream,id=w{end},server={server},addr.type=unix,addr.path={root.path}.wire{end}"

    devices = [wire(number, "off")]
    if number == 1:
        devices = ["hubport,id=w1,hubid=0"]
        for end in (2, 3, 4):
            devices += [wire(end, "on"), f"hubport,id=p{end},hubid=0,netdev=w{end}"]
    card = f"virtio-net-pci,netdev=w{number},mac=52:54:00:00:00:0{number}"
    return [word for device in devices for word in ("-netdev", device)] + ["-device", card]


class Machine:
    def __init__(self, root: Root, disks: list[Path], number: int) -> None:
        self.number = number
        # With norandmaps, the emulator can reuse its translations for each run of a program.
        line = "root=/dev/vda rw net.ifnames=0 mitigations=off norandmaps"
        argv = ["setpriv", "--pdeathsig", "KILL", "qemu-system-x86_64", "-m", "1G"]
        argv += ["-nodefaults", "-display", "none", "-serial", "stdio", *network(root, number)]
        argv += ["-kernel", f"{root.path}/vmlinuz", "-initrd", f"{root.path}/initrd.img"]
        argv += ["-append", f"{line} systemd.hostname=m{number}"]
        for disk in disks:
            argv += ["-drive", f"file={disk},format=raw,if=virtio,snapshot=on"]
        self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def boot_wait(self) -> None:
        self.end()
        self.run(f"modprobe virtio_net; ip addr add 10.9.0.{self.number}/24 dev eth0")
        self.run("ip link set eth0 up")

    def begin(self, script: str) -> None:
        assert self.process.stdin
        coded = base64.b64encode((PROLOGUE + script).encode())
        line = b'(cd /root; bash -ec "$(echo %s | base64 -d)") </dev/null 2>&1; echo @$?@\n'
        os.write(self.process.stdin.fileno(), line % coded)

    def end(self, timeout: float = 900) -> str:
        """What the script printed; it must have succeeded."""
        assert self.process.stdout
        fd, said, deadline = self.process.stdout.fileno(), b"", time.monotonic() + timeout
        while not (found := ENDED.search(said)):
            waits = select.select([fd], [], [], max(0, deadline - time.monotonic()))[0]
            more = os.read(fd, 65536) if waits else b""
            assert more, f"m{self.number} says no more after {said[-4000:]!r}"
            said += more
        text = said[: found.start()].decode(errors="replace")
        assert found[1] == b"0", f"m{self.number}: exit code {int(found[1])}\n{text}"
        return text

    def run(self, script: str) -> str:
        self.begin(script)
        return self.end()

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()
