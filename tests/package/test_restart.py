"""The script that restarts a node after an upgrade, with replacements for the programs it calls."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from root import TOP

# This node has committed entry 900. m3 reports the roles and indexes in the file `m3`, one line
# for each request. The file `more` has the rows of further members.
CLI = r"""
case "$*" in
"-o table status")
    read -r role applied <m3 && sed -i 1d m3
    echo "ID ADDR ROLE MEMBER LEADER TERM REVISION COMMIT APPLIED VERSION"
    echo "1 m1:2380 leader voter * 2 800 900 900 0.3.0"
    echo "2 m2:2380 follower voter 2 800 900 900 0.3.0"
    echo "3 m3:2380 $role voter 2 5 $applied $applied 0.3.0"
    cat more ;;
*status) printf 'commit\t900\n' ;;
esac
"""
PROGRAMS = {"drax-cli": CLI, "draxd": "echo /var/lib/drax", "systemctl": "cp m3 m3.at-restart"}


class Restart(unittest.TestCase):
    def programs_make(self, programs: dict[str, str]) -> Path:
        top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, script in programs.items():
            (top / name).write_text(f"#!/bin/sh\n{script}\n")
            (top / name).chmod(0o755)
        return top

    def restarts(self, check: str, logins: str) -> bool:
        """For a single node, whose check-config is the command `check`."""
        top = self.programs_make(
            {
                "draxd": f"[ $1 = endpoint ] || {check}",
                "drax-cli": rf"printf 'etcd_logins\t{logins}\n'",
                "systemctl": "touch restarted",
            }
        )
        variables = {"PATH": f"{top}:{os.environ['PATH']}"}
        done = subprocess.run(TOP / "packaging/restart", cwd=top, env=variables)
        self.assertEqual(done.returncode == 0, (top / "restarted").exists())
        return done.returncode == 0

    def test_it_neither_stops_a_node_nor_closes_its_etcd_port(self) -> None:
        self.assertFalse(self.restarts("exit 78", "on"))
        guarded = "echo 'access credentials; the etcd port refuses other machines'"
        self.assertFalse(self.restarts(guarded, "off"))
        self.assertTrue(self.restarts(guarded, "on"))
        self.assertTrue(self.restarts("echo 'access credentials'", "off"))

    def upgrade_starts(self, check: str) -> bool:
        """Runs postinst for a stopped node, with the script's paths in a temporary directory."""
        top = self.programs_make(
            {
                "draxd": f"[ $1 = endpoint ] || {check}",
                "drax-cli": "exit 69",
                "getent": "",
                "install": "",
                "systemctl": "echo 0",
                "deb-systemd-invoke": "touch started",
            }
        )
        script = (TOP / "packaging/debian/drax-server.postinst").read_text()
        script = script.replace("/run/systemd/system", ".").replace(" /var/", " var/")
        script = script.replace("/usr/libexec/drax", f"'{TOP}/packaging'")
        said = subprocess.check_output(
            ["sh", "-c", script, "postinst", "configure", "0.9.0"],
            cwd=top,
            env={"PATH": f"{top}:{os.environ['PATH']}"},
            stderr=subprocess.STDOUT,
            text=True,
        )
        started = (top / "started").exists()
        self.assertEqual("systemctl start drax" in said, not started, said)
        return started

    def test_an_upgrade_does_not_enable_authentication_at_a_stopped_node(self) -> None:
        self.assertFalse(self.upgrade_starts("echo 'access the next start enables authentication'"))
        self.assertFalse(self.upgrade_starts("exit 78"))
        self.assertTrue(self.upgrade_starts("echo 'access credentials'"))
        self.assertTrue(self.upgrade_starts("echo 'access credentials; the etcd port refuses'"))

    def check_waits_for_last(self, reports: str, more: str = "") -> None:
        top = self.programs_make(PROGRAMS)
        (top / "m3").write_text(reports)
        (top / "more").write_text(more)
        variables = {"PATH": f"{top}:{os.environ['PATH']}"}
        subprocess.run([TOP / "packaging/restart", "locked"], cwd=top, env=variables, check=True)
        self.assertEqual((top / "m3.at-restart").read_text(), "")

    def test_it_waits_until_the_previous_node_has_caught_up(self) -> None:
        self.check_waits_for_last("follower 7\nfollower 899\nfollower 900\n")

    def test_two_of_four_voters_are_no_quorum(self) -> None:
        fourth = "4 m4:2380 follower voter 2 800 900 900 0.3.0\n"
        self.check_waits_for_last("follower 7\nfollower 900\n", fourth)
