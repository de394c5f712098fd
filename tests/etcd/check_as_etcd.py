"""draxd in the place of etcd, compared with a real etcd and on its data."""

import re
import shutil
import subprocess
from pathlib import Path

import keyed
from as_etcd import LINK, NOTE, MembersTestCase, attempt, ctl, logins_enable
from etcd_member import ETCD
from harness import BIN, DRAXD, environment
from real_etcd import ETCDUTL, RealEtcd, tls_flags
from takeover import contents


class BesideEtcd(MembersTestCase):
    def test_it_knows_every_flag_in_the_help_of_etcd(self) -> None:
        text = subprocess.check_output([ETCD, "--help"], stderr=subprocess.STDOUT, text=True)
        flags = re.findall(r"^  (--[\w-]+) (.*)", text, re.M)
        self.assertGreater(len(flags), 70)
        for flag, default in flags:
            said = attempt(flag)
            self.assertNotIn("is not a flag", said)
            self.assertEqual("expected a value" in said, not re.match("'?(true|false)", default),
                             flag)

    def test_certificates_count_as_in_etcd(self) -> None:
        """A CA demands a certificate, but only --client-cert-auth makes its name a login."""
        cert, key = self.secrets.certificate("root")
        root = [f"--cacert={self.secrets.ca}", f"--cert={cert}", f"--key={key}"]
        for program in ETCD, LINK:
            flags = [*tls_flags(self.secrets), "--client-cert-auth=false"]
            member = self.member(program=program, tls=True, flags=flags).start()
            logins_enable(member, *root)
            curl = ["curl", "-s", "--noproxy", "*", "--cacert", self.secrets.ca,
                    f"{member.url}/version"]
            self.assertEqual(subprocess.run(curl, capture_output=True, check=False).stdout, b"")
            self.assertIn(b"etcd", subprocess.check_output([*curl, "--cert", cert, "--key", key]))
            self.assertIn("user name is empty", ctl(member, "get k", *root))
            self.assertIn("private", ctl(member, "get k --user=root:pw", *root))
            member.flags.pop()
            self.assertIn("private", ctl(member.restart(), "get k", *root))

    def test_the_data_of_etcd_moves_with_the_commands_of_the_refusal(self) -> None:
        etcd = RealEtcd(self)
        etcd.ctl("put", "k", "private")
        etcd.ctl("snapshot", "save", f"{etcd.base}/open")
        etcd.login_require("app", "pw", "app/")
        etcd.ctl("snapshot", "save", f"{etcd.base}/closed")
        etcd.stop()
        member = self.several(2)[0]
        shutil.copytree(etcd.data, member.home)
        self.assertRegex(self.refusal(member), "etcdctl snapshot save .* drax-cli snapshot restore")
        subprocess.run(["diff", "-r", etcd.data, member.home], check=True)
        for name, wanted in ("open", "private"), ("closed", "user name is empty"):
            member = self.member()
            keyed.cli("snapshot", "restore", f"{etcd.base}/{name}", member.home, "localhost:2380")
            self.assertIn(wanted, ctl(member.start(), "get k"))
        member = self.several(2)[0]  # whose peer ports would bypass the logins
        keyed.cli("snapshot", "restore", f"{etcd.base}/closed", member.home, member.peer_url)
        self.assertIn("has authentication enabled", self.refusal(member))

    def test_etcd_does_not_start_empty_and_the_note_gives_the_way_back(self) -> None:
        member = self.member()
        Path(member.home, "member").mkdir(parents=True)  # an empty directory does not stop etcd
        self.assertEqual(ctl(member.start(), "put k kept"), "OK\n")
        member.stop()
        member.program, before = ETCD, contents(member.home)
        self.assertNotEqual(member.start(wait=False).process.wait(60), 0)
        member.process.close()
        self.assertEqual(contents(member.home), before)

        words = {"drax-cli": f"{BIN}/drax-cli", "etcdutl": ETCDUTL, "DATA_DIR": member.home}
        for line in re.findall(r"(?m)^    (.*)", Path(member.home, NOTE).read_text()):
            subprocess.run([words.get(word, word) for word in line.split()], cwd=member.base,
                           env=environment(), timeout=60, check=True)
        self.assertIn("kept", RealEtcd(self, data=f"{member.base}/NEW_DIRECTORY").ctl("get", "k"))

        subprocess.run([DRAXD, "set-aside", "--home", member.home], env=environment(), check=True)
        self.assertTrue(Path(member.home, "old-1/identity").is_file())
        self.assertEqual(ctl(member.start(), "get k"), "")
