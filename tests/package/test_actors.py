"""The units for separate actors on machines with systemd, installed as the manual says."""

import test_systemd
from machine import ELECTION_TIMEOUT, root_make
from root import manual

ACTORS = ("storage", "raft", "gateway")
INSTALL = f"""
dpkg -i /packages/*.deb
printf '%s\\n' 'peer = m1:2380,m2:2380,m3:2380' 'election-timeout = {ELECTION_TIMEOUT}' \\
    >>/etc/drax/drax.conf
systemctl stop drax drax-backup.timer
draxd set-aside
"""


def show(field: str, actor: str) -> str:
    return f"systemctl show --value --property {field} drax-actor-{actor}"


class Actors(test_systemd.MachinesTestCase):
    def test_from_a_new_cluster_to_a_stop(self) -> None:
        self.steps_run(self.boot, self.cluster, self.kills, self.restart, self.stop)

    def boot(self) -> None:
        self.machines_boot(root_make("actors"), 3)

    def cluster(self) -> None:
        first = self.machines[0]
        self.everywhere(INSTALL)
        first.run("scp /etc/drax/drax.key m2:/etc/drax; scp /etc/drax/drax.key m3:/etc/drax")
        self.everywhere(manual("Your own supervisor", "reference/DRAXD.md")[0])
        first.run("drax-cli put color blue")
        said = self.everywhere("drax-cli get color; drax-cli member list | grep -c voter")
        self.assertEqual(said, ["blue\n3\n"] * 3)
        first.run("systemctl reload drax-actors.target; systemctl start drax-backup")
        first.run("until journalctl -u drax-actor-raft | grep 'secrets reloaded'; do sleep 1; done")

    def pids(self) -> list[str]:
        return self.machines[0].run("\n".join(show("MainPID", each) for each in ACTORS)).split()

    def kills(self) -> None:
        """Only the killed actor restarts."""
        for actor in ACTORS:
            before = self.pids()
            self.machines[0].run(
                f"""systemctl kill --signal KILL drax-actor-{actor}
                until [ $({show("NRestarts", actor)}) = 1 ]; do sleep 1; done
                until systemctl is-active drax-actor-{actor}; do sleep 1; done
                drax-cli put killed {actor}"""
            )
            changed = [each for each, old, new in zip(ACTORS, before, self.pids()) if old != new]
            self.assertEqual(changed, [actor])

    def restart(self) -> None:
        before = self.pids()
        self.machines[0].run(manual("Your own supervisor", "reference/DRAXD.md")[1])
        self.assertFalse({"0", *before} & set(self.pids()))
        self.assertEqual(self.machines[0].run("drax-cli get killed"), "gateway\n")

    def stop(self) -> None:
        """Each actor is asked to stop only when the one before has ended."""
        script = ["systemctl stop drax-actors.target"]
        for actor in reversed(ACTORS):
            for edge in "ActiveExit", "InactiveEnter":
                script.append(show(f"{edge}TimestampMonotonic", actor))
        times = [int(word) for word in self.machines[0].run("\n".join(script)).split()]
        self.assertEqual(times, sorted(times))
        self.assertNotIn(0, times)
        results = self.machines[0].run("\n".join(show("Result", each) for each in ACTORS))
        self.assertEqual(results.split(), ["success"] * 3)
        self.machines[0].run("draxd set-aside")
