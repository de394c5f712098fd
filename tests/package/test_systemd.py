"""Three machines with systemd, from installation to purge. Each step depends on the earlier
ones."""

import json
import re
import shlex
import unittest

from harness import wait_until
from machine import Machine, image_make
from root import Root, manual, work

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
PID = "systemctl show --property MainPID --value drax"
# Writes until it is told to stop; `bench` would count a failure.
LOAD = """
drax-cli user add load --write bench --file /root/load.drax
systemd-run --quiet --unit load -p KillSignal=SIGINT -p StandardOutput=file:/root/load \
    drax-cli --endpoints /root/load.drax -o json bench put --rate 10 --clients 4 --duration 1h
until drax-cli ls bench; do :; done
"""


class ThreeMachines(unittest.TestCase):
    def test_from_installation_to_purge(self) -> None:
        self.boot()
        self.install()
        self.cluster()
        self.backups()
        self.upgrade_under_load()
        self.no_restart_without_a_spare_node()
        self.purge()

    def everywhere(self, script: str) -> list[str]:
        """At the same time."""
        for machine in self.machines:
            machine.begin(script)
        return [machine.end() for machine in self.machines]

    def boot(self) -> None:
        root = Root("booted")
        root.run(NEWER)
        image = image_make(root)
        self.machines: list[Machine] = []
        for number in 1, 2, 3:
            self.machines.append(Machine(root, image, number))
            self.addCleanup(self.machines[-1].close)
            wait_until((work() / "wire3").exists, 60, "the hub")
        for machine in self.machines:
            machine.boot_wait()

    def install(self) -> None:
        self.everywhere("dpkg -i /packages/*.deb; systemctl stop drax-backup.timer")
        said = self.everywhere("drax-cli put first $(hostname) >/dev/null; drax-cli get first")
        self.assertEqual(said, ["m1\n", "m2\n", "m3\n"])
        for unit in "drax.service", "drax-backup.service":
            verdict = self.machines[0].run(f"systemd-analyze security {unit} | tail -n 1")
            print(verdict.strip())
            self.assertLessEqual(float(re.findall(r"\d+\.\d", verdict)[0]), 2.0)

    def cluster(self) -> None:
        others, each = manual("Three machines")
        key = self.machines[0].run("cat /etc/drax/drax.key")
        for machine in self.machines[1:]:
            machine.run(f"printf %s {shlex.quote(key)} >drax.key\n{others}")
        self.everywhere(f"sed -i s/^#http/http/ /etc/drax/drax.conf\n{each}")
        self.everywhere("until [ $(drax-cli member list | grep -c voter) = 3 ]; do sleep 1; done")
        said = self.everywhere("drax-cli get first; curl -s --retry 5 -f localhost:2382/readyz")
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
                    drax-cli --endpoints ./{day} --timeout 1m get day
                    kill $!; wait
                done"""
            )
            self.assertEqual("".join(restored), f"{day}\n")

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
        said = self.machines[0].run("dpkg -i /newer/drax-server*.deb")
        self.assertIn("not restarted, because the cluster would lose its quorum", said)
        self.assertEqual(self.machines[0].run(PID), before)

    def purge(self) -> None:
        self.machines[1].run("dpkg --purge $(ls /packages | cut -d_ -f1)")
        left = self.machines[1].run(
            """find /etc /usr /var /run -iname '*drax*' -print -o -nouser -print
            ss -Hltn; getent passwd drax || true"""
        )
        self.assertEqual(left, "")
