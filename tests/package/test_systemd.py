"""The packages on machines with systemd. In each test, a step depends on the earlier ones."""

import json
import re
import time
import unittest
from collections.abc import Callable

from harness import wait_until
from machine import PATIENCE_S, Machine, disks_make, root_make
from pages import Ids
from recipes import LOSE_MACHINE, page_run, section_steps, section_text, step_check, step_run
from root import Root

# The same packages under a higher version.
NEWER = r"""
mkdir /newer
for deb in /packages/*.deb; do
    dpkg-deb -R "$deb" /tmp/deb
    sed -i -e 's/^Version: .*/&+1/' -e 's/(= [^)]*/&+1/g' /tmp/deb/DEBIAN/control
    dpkg-deb -Znone -b /tmp/deb /newer
    rm -r /tmp/deb
done
"""
# Removes the timer's random delay, so that it fires on all machines at once.
PROMPT_TIMER = r"""
systemctl is-enabled drax-backup.timer
mkdir /run/systemd/system/timer.d
printf '%s\n' '[Timer]' RandomizedDelaySec=0 AccuracySec=1s >/run/systemd/system/timer.d/now.conf
systemctl stop '*.timer'; systemctl daemon-reload; systemctl start drax-backup.timer
"""
# Stopping the timer is not enough, because bundle install starts it again.
NO_TIMER = r"""
systemctl stop drax-backup.timer
printf '%s\n' OnCalendar= OnCalendar=2100-01-01 >>/run/systemd/system/timer.d/now.conf
systemctl daemon-reload
"""
PID = "systemctl show --property MainPID --value drax"
# Writes until it is told to stop; `bench` would count a failure.
LOAD = f"""
drax-cli user add load --write bench --file /root/load.drax
systemd-run --quiet --unit load -p KillSignal=SIGINT -p StandardOutput=file:/root/load \
    drax-cli --endpoints /root/load.drax -o json --timeout {PATIENCE_S // 4} \
    bench put --rate 10 --clients 4 --duration 1h
until drax-cli ls bench; do sleep 1; done
"""
MOUNT = """
mkdir /var/lib/drax /var/backups/drax
mount /dev/vdb /var/lib/drax
mount -t tmpfs -o mode=755 none /var/backups/drax
"""
# Takes a backup while the configuration is changed by the sed script `edit`.
BACKUP_ELSEWHERE = """
systemctl stop drax
draxd set-aside
sed -i.saved '{edit}' /etc/drax/drax.conf
systemctl start drax
drax-cli --endpoints {endpoint} put k v
systemctl start drax-backup || journalctl -u drax-backup
drax-cli snapshot check /var/backups/drax/*.snapshot
rm /var/backups/drax/*.snapshot
mv /etc/drax/drax.conf.saved /etc/drax/drax.conf
"""
# The node runs without authentication, and its configuration has `key`, as before `key on`.
UNSECURED = """
systemctl stop drax
draxd set-aside
sed -i.saved '/^key/d' /etc/drax/drax.conf
systemctl start drax
drax-cli --endpoints 127.0.0.1:2380 put k open
mv /etc/drax/drax.conf.saved /etc/drax/drax.conf
"""
# The kernel's OOM killer ends the gateway. Prints the supervisor before and after.
OUT_OF_MEMORY = f"""
{PID}
gateway=$(dirname $(grep -lx drax-gateway /proc/[0-9]*/comm))
echo 1000 >$gateway/oom_score_adj
echo f >/proc/sysrq-trigger
while [ -e $gateway ]; do sleep 1; done
drax-cli get first >/dev/null
{PID}
"""
# With the default timeout, because a call that begins before the node has started cannot find it.
VOTERS_WAIT = "until [ $(command drax-cli member list | grep -c voter) = 3 ]; do sleep 1; done"
# The emulated machines do not need the etcd API here, and its certificates would expire in 2037.
BUNDLE_FROM_M1 = """
drax-cli bundle new cluster m1 m2 m3 --key /etc/drax/drax.key
sed -i /^etcd/d cluster/drax.conf
echo 'history-previous = on' >>cluster/drax.conf
"""
INSTALL_ON = "drax-cli bundle pack cluster {0} | ssh {0} drax-cli bundle install -"
# /mnt/backups stands for a network file system. The timer must not make the day's backup before the
# page has written its key.
BEFORE_PRODUCTION = r"""
cp /packages/*.deb .
install -d -m 1777 /mnt/backups
mkdir /etc/systemd/system/drax-backup.timer.d
printf '%s\n' '[Timer]' OnCalendar= OnCalendar=2100-01-01 \
    >/etc/systemd/system/drax-backup.timer.d/never.conf
"""
COLOR_GET = """etcdctl --endpoints https://{}:2379 --cacert cluster/ca.crt \
    --cert cluster/user-app.crt --key cluster/user-app.key get app/color --print-value-only"""


class MachinesTestCase(unittest.TestCase):
    machines: list[Machine]

    def steps_run(self, *steps: Callable[[], None]) -> None:
        for step in steps:
            begin = time.monotonic()
            step()
            print(f"{step.__name__}: {time.monotonic() - begin:.0f} s", flush=True)

    def everywhere(self, script: str) -> list[str]:
        """At the same time."""
        for machine in self.machines:
            machine.begin(script)
        return [machine.end() for machine in self.machines]

    def machines_boot(self, root: Root, count: int) -> None:
        disks = disks_make(root)
        self.machines = []
        for number in range(1, count + 1):
            self.machines.append(Machine(root, disks, number))
            self.addCleanup(self.machines[-1].close)
            wait_until(root.path.with_suffix(".wire4").exists, 60, "the hub")
        for machine in self.machines:
            machine.boot_wait()


class Production(MachinesTestCase):
    def test_from_fresh_machines_to_a_restore(self) -> None:
        self.steps_run(
            self.boot, self.page, self.files, self.ignored_copy, self.restore_on_new_machines
        )

    def boot(self) -> None:
        self.machines_boot(root_make("production"), 4)
        self.everywhere(BEFORE_PRODUCTION)

    def page(self) -> None:
        """Sets up the cluster. Then it replaces m3, and adds and removes m4."""
        headings = "Replace a dead node", "Add a node", "Remove a node"
        changes = "".join(section_text("OPERATING.md", heading) for heading in headings)
        page_run("PRODUCTION.md", self.machines, then=changes)
        self.machines.pop()
        self.assertEqual(self.machines[0].run(COLOR_GET.format("m3")), "blue\n")
        self.machines[0].run("curl -sf m3:2382/metrics | grep '^drax_server_voters 3'")

    def files(self) -> None:
        wanted = (
            "backup.env:root:600 ca.crt:root:644 drax.conf:root:644 drax.key:drax:600 "
            "drax.key.old-1:drax:600 server.crt:root:644 server.key:drax:600"
        )
        for said in self.everywhere("cd /etc/drax; stat -c %n:%U:%a $(ls -A)"):
            self.assertEqual(sorted(said.split()), sorted(wanted.split()))

    def ignored_copy(self) -> None:
        said = self.machines[1].run(
            """sed -i 's/^COPY/export &/' /etc/drax/backup.env; drax-cli del .drax/backup
            systemctl start drax-backup || drax-cli doctor || true"""
        )
        self.assertIn("its copy command failed", said)

    def restore_on_new_machines(self) -> None:
        """Only the bundle and the copy of the backup are left."""
        first = self.machines[0]
        self.everywhere(LOSE_MACHINE)
        apt, _, _, install, status, *_ = section_steps("PRODUCTION.md", "Set up the cluster")
        ids = Ids()
        for step in apt, install, status:
            step_check(step, self.machines, ids)
        first.run("cp /mnt/backups/*.snapshot /var/backups/drax/manual.snapshot")
        for step in section_steps("RECOVERY.md", "Restore a backup"):
            if "greeting" not in step.command:
                step_run(step, self.machines, ids)
        self.everywhere(VOTERS_WAIT)
        for host in "m1", "m2", "m3":
            self.assertEqual(first.run(COLOR_GET.format(host)), "blue\n")
        self.assertEqual(first.run("drax-cli --endpoints ./app.drax get app/color"), "blue\n")


class ThreeMachines(MachinesTestCase):
    """The data directories are mount points, as the manual recommends for a dedicated disk."""

    def test_from_installation_to_purge(self) -> None:
        self.steps_run(
            self.boot,
            self.install,
            self.memory,
            self.backups_follow_the_configuration,
            self.no_restart_that_locks_clients_out,
            self.cluster,
            self.backups,
            self.upgrade_under_load,
            self.no_restart_without_a_spare_node,
            self.rescue_as_doctor_says,
            self.recipes_of_the_manual,
            self.purge,
            self.install_beside_another_program,
        )

    def boot(self) -> None:
        root = root_make("booted")
        root.run(NEWER)
        self.machines_boot(root, 3)

    def install(self) -> None:
        self.everywhere(MOUNT + "dpkg -i /packages/*.deb; systemctl stop drax-backup.timer")
        said = self.everywhere("drax-cli put first $(hostname) >/dev/null; drax-cli get first")
        self.assertEqual(said, ["m1\n", "m2\n", "m3\n"])
        for unit in "drax.service", "drax-backup.service":
            verdict = self.machines[0].run(f"systemd-analyze security {unit} | tail -n 1")
            print(verdict.strip())
            self.assertLessEqual(float(re.findall(r"\d+\.\d", verdict)[0]), 2.0)

    def install_beside_another_program(self) -> None:
        machine = self.machines[0]
        machine.run("systemd-run --quiet --socket-property ListenStream=127.0.0.1:2381 true")
        self.assertIn("port 2381 is in use", machine.run("dpkg -i /packages/*.deb"))
        machine.run("dpkg -i /newer/*.deb")
        for unit in "drax.service", "drax-backup.timer":
            said = machine.run(f"systemctl show --value -p ActiveState,UnitFileState {unit}")
            self.assertCountEqual(said.split(), ["inactive", "disabled"])

    def memory(self) -> None:
        before, after = self.machines[0].run(OUT_OF_MEMORY).split()
        self.assertEqual(before, after)
        said = self.machines[0].run(
            "systemd-run -q --wait --pipe -p MemoryHigh=64M draxd --home /tmp/node || echo $?"
        )
        self.assertRegex(said, r"the memory limit of 64 MiB is too small.*\n78\n")

    def backups_follow_the_configuration(self) -> None:
        """On m2 and m3, whose data the next step erases."""
        changes = {
            "s,^home = .*,&/elsewhere,": "/var/lib/drax/elsewhere",
            "s,^key = .*,addr = 127.0.0.1:2400,": "127.0.0.1:2400",
        }
        for machine, (edit, endpoint) in zip(self.machines[1:], changes.items()):
            machine.begin(BACKUP_ELSEWHERE.format(edit=edit, endpoint=endpoint))
        for machine in self.machines[1:]:
            self.assertRegex(machine.end(), r"\n1\nok\n$")

    def no_restart_that_locks_clients_out(self) -> None:
        machine, get = self.machines[1], "drax-cli --endpoints 127.0.0.1:2380 get k"
        machine.run(UNSECURED)
        before = machine.run(PID)
        said = machine.run("dpkg -i /packages/drax-server*.deb")
        self.assertRegex(said, r"(?s)not restarted.*would enable authentication.*open = on")
        self.assertEqual((machine.run(PID), machine.run(get)), (before, "open\n"))
        machine.run("echo 'open = on' >>/etc/drax/drax.conf; /usr/libexec/drax/restart")
        self.assertNotEqual(machine.run(PID), before)
        self.assertEqual(machine.run(get), "open\n")
        machine.run("sed -i '/^open/d' /etc/drax/drax.conf")

    def cluster(self) -> None:
        """The bundle adopts m1 with its data."""
        first, *others = self.machines
        first.run(BUNDLE_FROM_M1 + INSTALL_ON.format("m1"))
        for machine in others:
            machine.run("systemctl stop drax; draxd set-aside")
            first.run(INSTALL_ON.format(f"m{machine.number}"))
        self.everywhere(VOTERS_WAIT)
        said = self.everywhere("drax-cli get first; curl -s --retry 7 -f localhost:2382/readyz")
        self.assertEqual(said, ["m1\nok\n"] * 3)
        self.everywhere("systemctl reload drax")

    def backups(self) -> None:
        """The clocks are set forward, and the timers fire on all three machines."""
        self.everywhere(PROMPT_TIMER)
        ran = "systemctl show --property ExecMainExitTimestamp drax-backup"
        for day in "2037-01-01", "2037-01-02":
            self.machines[0].run(f"drax-cli put day {day}")
            self.everywhere(
                f"""date -s '{day} 12:40'; until {ran} | grep {day}; do sleep 1; done
                systemctl start drax-backup"""
            )
            restored = self.everywhere(
                f"""for file in $(find /var/backups/drax -name '*{day}*'); do
                    drax-cli snapshot restore $file {day} 127.0.0.1:2450 >/dev/null 2>&1
                    cp /etc/drax/drax.key copy.key
                    draxd --home {day} --addr 127.0.0.1:2450 --key copy.key 2>/dev/null &
                    drax-cli --endpoints ./{day} get day
                    kill $!; wait
                done"""
            )
            self.assertEqual("".join(restored), f"{day}\n")
        self.everywhere(NO_TIMER)

    def upgrade_under_load(self) -> None:
        before = self.everywhere(PID)
        self.machines[0].run(LOAD)
        said = "".join(self.everywhere("dpkg -i /newer/*.deb"))
        logs = "\n".join(self.everywhere("journalctl -u drax -n 80 -o cat"))
        self.assertEqual(re.findall("drax: .*", said), [], logs)
        load = json.loads(self.machines[0].run("systemctl stop load; cat /root/load"))
        print({name: load[name] for name in ("operations", "errors")})
        self.assertGreater(load["operations"], 100)
        self.assertFalse(load["errors"], logs)
        for old, new in zip(before, self.everywhere(PID)):
            self.assertNotIn(new, (old, "0\n"))
        turns = self.machines[0].run("drax-cli history .drax/restart-lock | cut -f3")
        self.assertEqual(turns.split().count("put"), 3)

    def no_restart_without_a_spare_node(self) -> None:
        self.machines[2].run("systemctl stop drax")
        before = self.machines[0].run(PID)
        said = self.machines[0].run("DRAX_RESTART_WAIT=30 dpkg -i /newer/drax-server*.deb")
        self.assertIn("not restarted, because the cluster would lose its quorum", said)
        self.assertEqual(self.machines[0].run(PID), before)

    def rescue_as_doctor_says(self) -> None:
        """m3 is down already."""
        survivor, *others = self.machines
        others[0].run("systemctl stop drax")
        survivor.run(
            """until command drax-cli doctor | grep '^    ' >rescue-script; do sleep 1; done
            systemctl stop drax; sh rescue-script; systemctl start drax"""
        )
        for machine in others:
            machine.begin("draxd set-aside; systemctl start drax")
        for machine in others:
            machine.end()
        self.assertEqual(self.everywhere("drax-cli get first"), ["m1\n"] * 3)

    def recipes_of_the_manual(self) -> None:
        """The first page installs the bundle on empty nodes."""
        self.everywhere("systemctl stop drax; draxd set-aside")
        page_run("RECOVERY.md", self.machines)
        page_run("reference/FAILURES.md", self.machines)
        foreign = "find /var/lib/drax -type d ! -user drax ! -name lost+found"
        self.assertEqual(self.everywhere(foreign), [""] * 3)

    def purge(self) -> None:
        """The backups on their own disk stay, and so does the user who owns them."""
        machine = self.machines[0]
        machine.run("install -o drax /dev/null /var/backups/drax/drax-kept.snapshot")
        machine.run("dpkg --purge $(ls /packages | cut -d_ -f1)")
        left = machine.run(
            """stat -c %U /var/backups/drax/drax-kept.snapshot; ls -A /var/lib/drax
            rm /etc/drax/{ca.crt,server.*}; rmdir /etc/drax; ss -Hltn 'sport != :22'
            umount /var/lib/drax /var/backups/drax; rmdir /var/lib/drax /var/backups/drax
            rm -r /etc/systemd/system/drax.service.d
            find /etc /usr /var /run -iname '*drax*' -print -o -nouser -print"""
        )
        self.assertEqual(left, "drax\n")
