"""In the place of etcd, --config-file is read by etcd's rules."""

import json
import re
import subprocess
from pathlib import Path

from as_etcd import LINK, TRANSLATED, MembersTestCase, ctl
from harness import environment

NO_HOME = "data-dir: /dev/null/data\n"  # so the start ends before it opens a port
HTTPS = "listen-client-urls: https://localhost:5\n"
TLS = HTTPS + "client-transport-security:\n  cert-file: /c\n  key-file: /k\n"


class ConfigFile(MembersTestCase):
    def said(self, content: str | bytes, *flags: str, **variables: str) -> str:
        path = Path(self.secrets.folder, "etcd.yml")
        path.write_bytes(content if isinstance(content, bytes) else (NO_HOME + content).encode())
        done = subprocess.run([LINK, *flags, "--config-file", path], env=environment(variables),
                              cwd="/proc", capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 73 if TRANSLATED in done.stderr else 78, done.stderr)
        return done.stderr

    def test_values(self) -> None:
        for content, wanted in {
            "max-txn-ops: 5\nmax-txn-ops: 0x10": "--max-txn-ops=16",
            "max-txn-ops: 5\nmax-txn-ops:\nauth-token: ~": "--max-txn-ops=128",
            "Max-Txn-Ops: 7\n---\nmax-txn-ops: 8": "--max-txn-ops=7",
            "max_txn_ops: 7\nversion: 1\nx: [{a: b}]": "--max-txn-ops=128 max_txn_ops version x",
            "quota-backend-bytes: 8.589934592e+09": "--quota=8192MiB",
            "experimental-watch-progress-notify-interval: 5000000000":
                "--etcd-progress-interval=5s",
            "quota-backend-bytes: 8e9\nelection-timeout: 1000.0\nmax-txn-ops: 1_000":
                "--quota=8000000000 --election-timeout=1s --max-txn-ops=1000",
            "max-txn-ops: 0o17\nauth-token-ttl: 0b11\nelection-timeout: +.2E4\nbcrypt-cost: 1e1":
                "--max-txn-ops=15 --etcd-token-ttl=3s --election-timeout=2s",
            "watch-progress-notify-interval: 5_000_000_000\nmax-txn-ops: 010\nname: 0_7":
                "--etcd-progress-interval=5s --max-txn-ops=8 --etcd-name=0_7",
            TLS + "  auto-tls: true": "--etcd-cert=/c client-transport-security.auto-tls",
            "auto-compaction-retention: '1'\nproxy: off": "--history-age=3600s",
            "cipher-suites:\n- TLS_AES_128_GCM_SHA256\n- TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305":
                "--etcd-ciphers=ECDHE-RSA-CHACHA20-POLY1305",
            TLS + "  trusted-ca-file: /a\n  client-cert-auth: yes":
                "--etcd-ca=/a --etcd-client-cert-auth=on",
            TLS + "  trusted-ca-file: /a\n  max-txn-ops: 1\nclient-cert-auth: true":
                "--etcd-client-cert-auth=off --max-txn-ops=128 client-cert-auth",
            "peer-transport-security: &tls {cert-file: /p, key-file: /q, trusted-ca-file: /a}\n"
            f"{HTTPS}client-transport-security:\n  <<: *tls\n  cert-file: /c":
                "--etcd-cert=/c --etcd-key=/q --etcd-ca=/a",
        }.items():
            with self.subTest(content):
                words = re.split(r"[;\s]", self.said(content))
                self.assertEqual([word for word in wanted.split() if word not in words], [], words)

    def test_as_people_save_it(self) -> None:
        text = f"---\n# für uns\n{NO_HOME}\nmax-txn-ops: 7  # few \n"
        as_json = json.dumps({"data-dir": "/dev/null/data", "max-txn-ops": 7}, indent="\t")
        for content in (text.replace("\n", "\r\n").encode(), text.encode("utf-8-sig"),
                        text.encode("utf-16"), text.rstrip().encode(), as_json.encode()):
            with self.subTest(content):
                self.assertIn("--max-txn-ops=7 ", self.said(content))

    def test_refusals(self) -> None:
        reasons: dict[str | bytes, str] = {
            TLS + "  allowed-cn: [a]": "client-transport-security.allowed-cn is not supported",
            HTTPS + "client-transport-security: {auto-tls: on}": "is not supported",
            "listen-peer-urls: https://localhost:6\n"
            "peer-transport-security: {allowed-hostname: a}": "is not supported",
            "discovery-config: {discovery-token: a}": "is not supported",
            TLS + "ClientTLSInfo: {CRLFile: /l}": "is not supported",
            "HostWhitelist: {a: {}}": "expected a value",
            "max-txn-ops: nan": "expected a number",
            "election-timeout: -1e3": "not negative",
            "auth-token: ''": "is not supported",
            HTTPS + "cert-file: /c\nkey-file: /k": "expected --cert-file",
            TLS + "  trusted-ca-file: {a: b}": "expected a value",
            "host-whitelist: {a: b}": "expected a value",
            'name: "a\\0b"': "expected a value",
            "name: a\nNAME: b": "line 3: two keys differ",
            "a:\n\tb: c": "line 3: found character",
            b"ETCD_NAME=a": "expected lines of the form key: value",
            b"# f\xfcr uns": "UTF-8",
            "#" * 300_000: "larger than 256 KiB",
            "a: " + "[" * 100_000: "8 levels deep",
            "a: &a {<<: *a}": "8 levels deep",
            "a: &a 1\nb: [" + "*a," * 17 + "]": "16 aliases",
            "".join(f"k{number}: 1\n" for number in range(512)): "512 keys",
        }
        for content, reason in reasons.items():
            with self.subTest(content[-60:]):
                said = self.said(content)
                self.assertIn(reason, said)
                self.assertNotIn(TRANSLATED, said)

    def test_it_replaces_etcds_flags_and_variables_but_not_those_of_drax(self) -> None:
        said = self.said('"a\\nb": 1', "--max-txn-ops=7", "--auto-tls", ETCD_MAX_TXN_OPS="8",
                         DRAX_KEY=self.secrets.key_file)
        self.assertRegex(said, r"ignored: --max-txn-ops --auto-tls ETCD_MAX_TXN_OPS a\\.*b;")
        self.assertRegex(said, f"--key={self.secrets.key_file} .*--max-txn-ops=128 ")

    def test_a_member_runs_from_the_file_that_a_variable_names(self) -> None:
        member = self.member()
        path = Path(member.base, "etcd.yml")
        member.env["ETCD_CONFIG_FILE"] = str(path)
        self.assertIn("No such file", self.refusal(member))
        path.write_text(f"data-dir: {member.base}/other\nlisten-client-urls: {member.url}\n")
        self.assertEqual(ctl(member.start(), "put k v"), "OK\n")
        self.assertTrue(Path(member.base, "other/member/snap/db/identity").exists())
