"""The bindings' pages show examples that work, and the bindings' declarations match libdrax."""

import pathlib
import re
import subprocess
import sys
import tempfile
import textwrap
import tomllib

from harness import BIN, DraxTestCase, wait_until
from pages import page_blocks, transcript_steps
from replicas import Replicas
from stranger import (
    PATIENCE_S,
    SOURCE,
    Program,
    go,
    libraries,
    python,
    repository,
    run,
    top,
    variables,
)

PYTHON, GO = SOURCE / "bindings/python", SOURCE / "bindings/go"
SHORT = ("watch", "lock", "elect")
RECIPES = ("rate", "swap", "register", "lead", "periodic")
READS_WITH = """
import drax, inspect, sys
for name, method in inspect.getmembers(drax.Client, inspect.isfunction):
    if sys.argv[1] in inspect.signature(method).parameters and name.partition("_")[0] not in (
        "", "watch", "compact"
    ):
        print(name)
"""
NO_LIBRARY = """
import _cffi_backend
class Missing(_cffi_backend.FFI):
    def dlopen(self, name):
        return super().dlopen(f"{name}.missing")  # Drax may be installed
_cffi_backend.FFI = Missing
try:
    import drax
except ImportError as error:
    print(error)
"""
# Another client creates the key after the program's first read, and changes it after the second.
RIVALS = """
import drax
values, pair = ["a b", "a"], drax.Client.pair
def overtaken(db, key):
    try:
        return pair(db, key)
    finally:
        values and db.put(key, values.pop())
drax.Client.pair = overtaken
"""


def squeezed(source: str) -> str:
    return re.sub(r"/\*.*?\*/|\s", "", source, flags=re.S)


def go_excerpt(block: str) -> bool:
    """Whether the block is a part of one of the Go examples that are too long for the page."""
    mains = [(GO / f"examples/{name}/main.go").read_text() for name in ("service", "embed")]
    return any(squeezed(block) in squeezed(text) for text in mains)


class Manual(DraxTestCase):
    def test_pages_show_the_examples(self) -> None:
        names = "watch", "cache", "lock", "grant", "elect", "tasks", *RECIPES
        scripts = [(PYTHON / f"examples/{name}.py").read_text() for name in names]
        mains = [(GO / f"examples/{name}/main.go").read_text() for name in SHORT]
        bodies = [
            textwrap.dedent(re.findall(r"main\(\) {\n(.*?)^}", text, re.S | re.M)[0])
            for text in mains
        ]
        for folder, examples in ((PYTHON, scripts), (GO, bodies)):
            page = (folder / "README.md").read_text()
            blocks = re.findall(rf"```{folder.name}\n(.*?)```", page, re.S)
            self.assertEqual([block for block in blocks if not go_excerpt(block)], examples)
        short = [(PYTHON / f"examples/{name}.py").read_text() for name in SHORT] + bodies
        self.assertLessEqual(max(text.count("\n") for text in short), 10)

    def test_the_guide_for_fleets_shows_its_example(self) -> None:
        page = (SOURCE / "docs/FLEETS.md").read_text()
        first_line, program = re.findall(r"```python\n(.*?)```", page, re.S)
        self.assertEqual(program, (PYTHON / "examples/fleet.py").read_text().split("\n\n", 1)[1])
        self.assertIn(first_line.removeprefix("db = ").removesuffix(")\n"), program)
        self.assertIn(f"```python\n{first_line}```", (SOURCE / "README.md").read_text())

    def test_python_follows_the_headers(self) -> None:
        headers = squeezed("".join(path.read_text() for path in SOURCE.glob("include/*.h")))
        for declaration in squeezed((PYTHON / "libdrax.cdef").read_text()).split(";"):
            self.assertTrue(declaration + ";" in headers, declaration)
        codes = re.findall(r"DRAX_ERR_(\w+)=(-\d+)", headers)
        classes = re.findall(
            r"class (\w+)\(Error.*?code = (-\d+)", (PYTHON / "drax/errors.py").read_text(), re.S
        )
        self.assertEqual(classes, [(name.title().replace("_", ""), code) for name, code in codes])
        version = tomllib.loads((PYTHON / "pyproject.toml").read_text())["project"]["version"]
        self.assertIn(f"project(drax VERSION {version} ", (SOURCE / "CMakeLists.txt").read_text())

    def test_the_declarations_are_generated_from_the_cdef(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            fresh = pathlib.Path(folder, "declared.py")
            subprocess.run([sys.executable, "-B", PYTHON / "declare.py", fresh], check=True)
            same = fresh.read_text() == (PYTHON / "drax/_declared.py").read_text()
        self.assertTrue(same, "run bindings/python/declare.py")

    def test_the_guide_runs_a_job_in_one_worker(self) -> None:
        """In a checkout after ./run: with the libraries of the build, and nothing installed."""
        blocks = page_blocks((SOURCE / "docs/EMBEDDING.md").read_text())
        program, transcript = (block.text for block in blocks if "worker.py" in block.text)
        self.assertLessEqual(program.count("\n"), 6)
        checkout = top() / "checkout"
        checkout.mkdir()
        (checkout / "bindings").symlink_to(SOURCE / "bindings")
        (checkout / "build").symlink_to(pathlib.Path(BIN).parent)
        (checkout / "worker.py").write_text(program)
        steps = transcript_steps(transcript)
        script = "".join(step.command for step in steps).replace("python3", f"{sys.executable} -B")
        env = variables() | {"LD_LIBRARY_PATH": "", "PYTHONPATH": ""}
        for shown in steps[-1].shown, "":  # the store remembers that the job is done
            self.assertEqual(run("bash", "-ec", f"cd checkout\n{script}", env=env), shown)

    def test_an_import_without_the_library_says_what_to_do(self) -> None:
        *_, apt, pip = run(*python(), "-c", NO_LIBRARY, env=variables()).splitlines()
        page = (SOURCE / "docs/EMBEDDING.md").read_text()
        needed = {"patchelf", "binutils", *re.findall(r" (lib\w+-dev)", page)}
        self.assertFalse({"cmake", "g++"} & set(apt.split()), "Debian's are too old")
        self.assertLessEqual(needed, set(apt.split()))
        url = re.escape(f"git+{repository()}") + r"@\w+#subdirectory=bindings/python"
        self.assertRegex(pip, f"pip install --force-reinstall .* '{url}'")

    def test_replica_in_python(self) -> None:
        example = *python(), PYTHON / "examples/replica.py"
        Replicas(self, example, python(), variables()).failover_check()

    def test_replica_in_c(self) -> None:
        source, program = SOURCE / "docs/examples/replica.c", top() / "replica"
        flags = f"-I{SOURCE}/include", f"-L{libraries()}", "-ldrax_node", "-ldrax"
        run("cc", "-Wall", "-Wextra", "-Werror", source, "-o", program, *flags)
        replicas = Replicas(self, [program], python(), variables())
        replicas.failover_check()
        replicas.lone_start_check("green")

    def test_watch(self) -> None:
        node = self.node()
        node.call("put", "config/a", "1")
        watchers = [
            Program(self, node.addr, *python(), PYTHON / f"examples/{name}.py")
            for name in ("watch", "tasks")
        ]
        watchers.append(Program(self, node.addr, go() / "watch"))
        self.assertEqual(
            [each.line() for each in watchers], ["current config/a 1"] * 2 + ["config/a 1"]
        )
        node.call("put", "config/a", "2")
        self.assertEqual(
            [each.line() for each in watchers], ["put config/a 2"] * 2 + ["config/a 2"]
        )

    def test_lock(self) -> None:
        node = self.node()
        node.call("put", "counter", "6")
        self.assertEqual(
            run(*python(), PYTHON / "examples/lock.py", env=variables(node.addr)), "7\n"
        )
        run(go() / "lock", env=variables(node.addr))
        self.assertEqual(
            [pair["key"] for pair in node.call("list", "")["pairs"]], ["counter", "report"]
        )

    def test_grant(self) -> None:
        node = self.node()
        run(*python(), PYTHON / "examples/grant.py", env=variables(node.addr))
        self.assertEqual(
            [pair["key"] for pair in node.call("list", "")["pairs"]], ["report/a", "report/b"]
        )

    def test_elect(self) -> None:
        node = self.node()
        first = Program(self, node.addr, go() / "elect", "ann")
        self.assertEqual(first.line(), "elected")
        second = Program(self, node.addr, *python(), PYTHON / "examples/elect.py", "bob")
        office = node.call("get", "worker")
        self.assertEqual(office["value"], b"ann")
        node.call("lease_revoke", office["lease"])
        self.assertEqual(second.line(), "elected")
        self.assertEqual(node.call("get", "worker")["value"], b"bob")

    def test_the_page_says_which_reads_take_an_option(self) -> None:
        page = (PYTHON / "README.md").read_text().partition("## Timeouts")[0]
        for option in "stale", "full", "revision":
            (listed,) = re.findall(rf"^\| `{option}=.*\|(.*)\|$", page, re.M)
            found = run(*python(), "-c", READS_WITH, option, env=variables())
            self.assertCountEqual(re.findall(r"\w+", listed), found.split())

    def test_rate(self) -> None:
        node = self.node()
        command, env = (*python(), PYTHON / "examples/rate.py"), variables(node.addr)
        said = [run(*command, user, env=env).strip() for user in ["ann"] * 4 + ["bob"]]
        self.assertEqual(said, ["allowed"] * 3 + ["refused", "allowed"])
        self.assertIn("ttl_ms", node.call("get", "rate/ann"))

    def test_swap(self) -> None:
        node, program = self.node(), RIVALS + (PYTHON / "examples/swap.py").read_text()
        run(*python(), "-c", program, "c", env=variables(node.addr))
        self.assertEqual(node.call("get", "hosts")["value"], b"a b c")

    def test_register_and_lead_survive_an_outage_and_a_loss(self) -> None:
        def line_await(program: Program, wanted: str) -> None:
            wait_until(lambda: program.line().startswith(wanted), PATIENCE_S, wanted)

        node = self.node()
        node.crash()
        register, lead = (
            Program(self, node.addr, *python(), PYTHON / f"examples/{name}.py", "ann")
            for name in ("register", "lead")
        )
        line_await(register, "retrying")
        node.start()
        recipes = (register, "registered", "workers/ann"), (lead, "elected", "worker")
        for program, success, key in recipes:
            line_await(program, success)
            lease = node.call("get", key)["lease"]
            node.call("lease_revoke", lease)
            line_await(program, success)
            self.assertNotEqual(node.call("get", key)["lease"], lease)
