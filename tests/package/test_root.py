"""The packages themselves, and in a clean root where no systemd runs."""

import os
import re
import shutil
import unittest
from pathlib import Path

from root import INSTALL, PACKAGES, TOP, Root, dependencies_install, manual, run

# With a node that runs, as its unit and the manual start it.
NODE = f"rm -f /tmp/log\n{manual('Installing')[1].strip()} 2>/tmp/log &\n"
NODE += "until grep -qs ready /tmp/log; do kill -0 $!; sleep 0.1; done\n"
TOOLS = f"{INSTALL} man-db bash-completion iproute2 gcc libc6-dev golang-go"
PROGRAM = r"""
#include <drax.h>
int main(void) {
    drax_t *drax;
    return drax_new(&drax, NULL) || drax_put(drax, "from", 4, "C", 1, NULL, NULL);
}
"""


class Packages(unittest.TestCase):
    def test_lintian_finds_no_error(self) -> None:
        self.assertNotRegex(run("lintian", "--allow-root", *PACKAGES.glob("*.deb")), "(?m)^E:")

    def test_they_depend_on_the_cpp_runtime_of_debian(self) -> None:
        for name in "drax-server", "libdrax-node0":
            (package,) = PACKAGES.glob(f"{name}_*.deb")
            self.assertIn("libstdc++6 (>= ", run("dpkg-deb", "--field", package, "Depends"))


class Wheel(unittest.TestCase):
    def test_it_runs_a_node_with_only_python(self) -> None:
        root = Root("wheel", f"{INSTALL} python3-cffi python3-venv")
        (wheel,) = Path(os.environ["DRAX_WHEEL"]).glob("*.whl")
        shutil.copy(wheel, root.path)
        said = root.run(
            f"""python3 -m venv --system-site-packages venv
            venv/bin/pip install --quiet --no-index --no-deps /{wheel.name}
            venv/bin/python -c 'import drax
with drax.local(timeout=100) as db: db.put("k", "v"); print(db.get("k"))'
            venv/bin/drax-cli key new drax.key >&2; test -s drax.key"""
        )
        self.assertEqual(said, "b'v'\n")


class Minimal(unittest.TestCase):
    def test_the_first_commands_of_the_manual(self) -> None:
        """Nothing else is installed, so a missing dependency shows here."""
        install, put = manual("Installing")[0].splitlines()
        root = Root("minimal")
        root.run(f"cd /packages; {install} -y", network=True)
        self.assertEqual(root.run(f"{NODE}{put}; drax-etcd --version; drax-web --version")[0], "1")
        self.assertIn("etcd Version: ", root.run("/usr/libexec/drax/as-etcd/etcd --version"))


class Installed(unittest.TestCase):
    root: Root

    @classmethod
    def setUpClass(cls) -> None:
        cls.root = Root("installed", TOOLS, dependencies_install(PACKAGES.glob("*.deb")))
        cls.root.run("dpkg -i /packages/*.deb")
        cls.root.run(NODE + "drax-cli put config/color blue")

    def test_the_manual_has_the_command_line_of_the_unit(self) -> None:
        unit = self.root.run("cat /lib/systemd/system/drax.service")
        self.assertIn(re.findall("^ExecStart=(.*)", unit, re.M)[0], NODE)

    def test_it_serves_root_and_nobody_else(self) -> None:
        said = self.root.run(
            NODE
            + """drax-cli get config/color
            ss -Hltn | awk '{print $4}' | sort
            runuser -u nobody -- drax-cli get config/color 2>/dev/null || echo $?
            stat -c '%U:%a' /etc/drax/drax.key /var/lib/drax /var/backups/drax"""
        )
        wanted = "blue 127.0.0.1:2380 127.0.0.1:2381 77 drax:600 drax:700 drax:700"
        self.assertEqual(said.split(), wanted.split())

    def test_manual_pages(self) -> None:
        for name, word in {
            "drax-cli": "rmtree",
            "draxd": "--raft-addr",
            "drax-etcd": "etcdctl",
            "drax-web": "/readyz",
        }.items():
            page = self.root.run(f"MANWIDTH=100 man {name}")  # of which man keeps no copy
            self.assertIn(word, page)
            self.assertNotRegex(page, r"<!--|\]\(|\|---")

    def test_the_pages_that_draxd_refers_to_are_installed(self) -> None:
        text, _, see_also = self.root.run("MANWIDTH=100 man draxd").partition("SEE ALSO")
        self.assertNotIn("apt purge", text)  # belongs to drax-install(7)
        pages = re.findall(r"(drax-[a-z]+)\((\d)\)", see_also)
        self.assertIn(("drax-recovery", "7"), pages)
        for name, section in pages:
            page = self.root.run(f"MANWIDTH=100 man {section} {name}")
            self.assertIn("DESCRIPTION", page)
            self.assertNotRegex(page, r"<!--|\]\(|\|---")

    def test_completion(self) -> None:
        said = self.root.run(
            NODE
            + """test -s /usr/share/zsh/vendor-completions/_drax-cli
            set +e; . /usr/share/bash-completion/bash_completion; _completion_loader drax-cli
            COMP_LINE='drax-cli get config/c' COMP_POINT=99 _drax_cli drax-cli; echo $COMPREPLY"""
        )
        self.assertEqual(said, "config/color\n")

    def test_a_program_in_c(self) -> None:
        (self.root.path / "tmp/put.c").write_text(PROGRAM)
        script = "cd /tmp; cc put.c $(pkgconf --cflags --libs drax); ./a.out; drax-cli get from"
        self.assertEqual(self.root.run(NODE + script), "C\n")

    def test_programs_in_python_and_go(self) -> None:
        go = "GO111MODULE=off GOPATH=/usr/share/gocode go run drax/bindings/go/examples/lock"
        self.assertEqual(self.root.run(f"{NODE}{go} >/dev/null; drax-cli get report"), "done\n")
        python = "python3 /usr/share/doc/python3-drax/examples/lock.py"
        self.assertEqual(self.root.run(f"{NODE}{python}; drax-cli get counter"), "1\n1\n")
        local = "import drax\nwith drax.local() as db: print(db.put('k', 'v'))"
        self.assertEqual(self.root.run(f'python3 -c "{local}"'), "1\n")

    def test_go_embeds_a_cluster_from_the_package(self) -> None:
        go = "GO111MODULE=off GOPATH=/usr/share/gocode go run drax/bindings/go/examples/embed"
        self.assertEqual(self.root.run(f"cd /tmp; {go}"), "hello\n")

    def test_go_embeds_a_cluster_from_a_clone_with_replace(self) -> None:
        """Debian's copy of libkv stands in for the module proxy."""
        work = self.root.path / "tmp/modules"
        self.addCleanup(shutil.rmtree, work)
        run("git", "clone", "-q", "--depth=1", TOP.as_uri(), work / "drax")
        script = """cd /tmp/modules; export GOPATH=$PWD/path GOPROXY=off GOFLAGS=-mod=mod
            cp -rL /usr/share/gocode/src/github.com/docker/libkv libkv
            echo 'module github.com/docker/libkv' >libkv/go.mod
            mkdir app; cd app; cp ../drax/bindings/go/examples/embed/main.go .
            go mod init example.com/app 2>/dev/null
            go mod edit -replace drax/bindings/go=../drax/bindings/go \\
                -replace github.com/docker/libkv=../libkv
            go build 2>log || cat log; ./app"""
        self.assertEqual(self.root.run(script), "hello\n")

    def test_an_upgrade_leaves_the_node_running_and_says_so(self) -> None:
        said = self.root.run(NODE + "dpkg -i /packages/*.deb; drax-cli get config/color")
        self.assertRegex(said, r"(?s)left running.*\nblue\n$")

    def test_removal_keeps_the_data_and_purge_leaves_only_backups_and_the_user(self) -> None:
        self.addCleanup(self.root.run, NODE + "drax-cli put config/color blue")
        self.addCleanup(self.root.run, "dpkg -i /packages/*.deb")
        self.root.run("apt-get remove -qy '*drax*'; test ! -e /usr/bin/draxd")
        self.root.run("dpkg -i /packages/*.deb")
        self.root.run(NODE + "drax-cli get config/color; drax-cli backup /var/backups/drax -- true")
        said = self.root.run("apt-get purge -qy '*drax*'")
        self.assertIn("the backups stay in /var/backups/drax", said)
        self.root.run("rm /var/backups/drax/*.snapshot; rm -r /var/backups/drax")
        left = self.root.run(
            """find / -xdev -path /packages -prune -o -iname '*drax*' -print -o -nouser -print
            grep drax /var/lib/dpkg/status || true"""
        )
        self.assertEqual(left, "")

    def test_no_later_user_gets_the_backups_that_a_purge_has_kept(self) -> None:
        self.addCleanup(self.root.run, NODE + "drax-cli put config/color blue")
        self.addCleanup(self.root.run, "rm -r /srv/kept; dpkg -i /packages/*.deb")
        self.root.run(
            NODE
            + """install -d -o drax /srv/kept
            runuser -u drax -- drax-cli snapshot save /srv/kept/manual.snapshot"""
        )
        self.root.run("dpkg --purge drax-server; adduser --system --no-create-home later")
        self.assertEqual(self.root.run("stat -c %U /srv/kept/manual.snapshot"), "drax\n")
