"""Virtual machines that boot a clean root with its systemd, on a network of their own.

Each has a shell at its serial line. m1 has the hub that the others are plugged into."""

import base64
import os
import re
import select
import subprocess
import time
from pathlib import Path

from root import INSTALL, Root, run, work

PREPARE = f"""
mkdir -p /etc/initramfs-tools/conf.d
echo MODULES=list >/etc/initramfs-tools/conf.d/few
{INSTALL} systemd-sysv dbus udev iproute2 curl linux-image-cloud-amd64
printf '%s\\n' virtio_pci virtio_blk >>/etc/initramfs-tools/modules
update-initramfs -u
{INSTALL} /packages/*.deb
apt-get purge -qy '*drax*'
printf '%s\\n' '127.0.0.1 localhost' 10.9.0.{{'1 m1','2 m2','3 m3'}} >/etc/hosts
: >/etc/machine-id
rm /etc/hostname
printf '%s\\n' '[Service]' 'ExecStart=/bin/sh -c "stty -echo -onlcr; echo @0@; cat | sh"' \\
    StandardInput=tty TTYPath=/dev/ttyS0 '[Install]' WantedBy=multi-user.target \\
    >/etc/systemd/system/serial.service
systemctl enable serial.service
"""
ENDED = re.compile(rb"@(\d+)@\n")


def image_make(root: Root) -> Path:
    """With all that the packages depend on: the machines reach no mirror."""
    image = work() / "image"
    root.run(PREPARE, network=True)
    run("mkfs.ext4", "-q", "-d", root.path, image, "4G")
    return image


def network(number: int) -> list[str]:
    def wire(end: int, server: str) -> str:
        return f"stream,id=w{end},server={server},addr.type=unix,addr.path={work()}/wire{end}"

    devices = [wire(number, "off")]
    if number == 1:
        devices = ["hubport,id=w1,hubid=0"]
        for end in (2, 3):
            devices += [wire(end, "on"), f"hubport,id=p{end},hubid=0,netdev=w{end}"]
    card = f"virtio-net-pci,netdev=w{number},mac=52:54:00:00:00:0{number}"
    return [word for device in devices for word in ("-netdev", device)] + ["-device", card]


class Machine:
    def __init__(self, root: Root, image: Path, number: int) -> None:
        self.number = number
        line = f"root=/dev/vda rw net.ifnames=0 mitigations=off systemd.hostname=m{number}"
        argv = ["setpriv", "--pdeathsig", "KILL", "qemu-system-x86_64", "-m", "1G"]
        argv += ["-nodefaults", "-display", "none", "-serial", "stdio", *network(number)]
        argv += ["-kernel", f"{root.path}/vmlinuz", "-initrd", f"{root.path}/initrd.img"]
        argv += ["-append", line, "-drive", f"file={image},format=raw,if=virtio,snapshot=on"]
        self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def boot_wait(self) -> None:
        self.end()
        self.run(f"modprobe virtio_net; ip addr add 10.9.0.{self.number}/24 dev eth0")
        self.run("ip link set eth0 up")

    def begin(self, script: str) -> None:
        assert self.process.stdin
        coded = base64.b64encode(script.encode())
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
