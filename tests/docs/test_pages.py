"""The manual is true: what its pages show is run as they show it, and what they name is there."""

from __future__ import annotations

import pathlib
import re
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import CLI, DRAXD, sanitizer_check
from installed import BUILD, SOURCE, Installed
from machines import Machines, commands_install
from pages import FILES, LANGUAGES, PROMPT, RUN, Shell, Step
from pages import block_file, page_blocks, transcript_steps

# The pages for operators. Those of one tour continue on the same machines, in this order.
TOURS = (
    ("docs/PRODUCTION.md", "docs/KUBERNETES.md"),
    ("docs/OPERATING.md", "docs/reference/UPGRADING.md"),
    ("docs/RECOVERY.md", "docs/reference/FAILURES.md"),
    ("docs/reference/CLUSTER.md", "docs/reference/DRAXD.md"),
    ("docs/reference/ETCD.md",),
    ("docs/reference/SECURITY.md",),
    ("docs/reference/MONITORING.md",),
)
PAGES = {
    name: SOURCE / name
    for name in (
        "README.md",
        "docs/TUTORIAL.md",
        "docs/EMBEDDING.md",
        "docs/PERFORMANCE.md",
        "docs/reference/CLI.md",
        "docs/reference/LOGS.md",
        "docs/reference/PROTOCOL.md",
        *(name for tour in TOURS for name in tour),
    )
}
NOT_RUN_MOST = 3
PRODUCTION_COMMANDS_MOST = 15
# Commands that only look at a cluster that may still be settling. An operator would repeat them.
REPEATABLE = re.compile(r"journalctl|curl|drax-cli (-o table )?(status|member list|health)")
SETTLE_TIMEOUT_S = 30


def page_text(name: str) -> str:
    return PAGES[name].read_text(encoding="utf-8")


def step_difference(shell: Shell, step: Step) -> str | None:
    """Runs a command, and says how the result differs from the page, if it does."""
    if step.machines:
        code, printed = Machines(shell).run(step.machines, step.command)
    else:
        code, printed = shell.run(step.command)
    known_ids = dict(shell.ids.present)
    failed = step.machines and code != 0
    if not failed and shell.ids.output_matches(step.command, step.shown, printed):
        return None
    shell.ids.present = known_ids
    return f"prints, with exit code {code},\n{printed}\nand the page says\n{step.shown}"


class TestPages(Installed):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        commands_install(cls.top / "usr/bin")

    def page_check(self, *names: str) -> None:
        """Every block of the pages, in order, in one shell, with a checkout's folders at hand."""
        directory = self.top / pathlib.Path(names[0]).stem
        shell = Shell(directory, self.variables)
        self.addCleanup(shell.close)
        (directory / "docs").symlink_to(SOURCE / "docs")
        (directory / "include").symlink_to(SOURCE / "include")
        (directory / "build").symlink_to(BUILD)
        for name in names:
            self.blocks_check(shell, name)
        for log in directory.rglob("*.log"):
            sanitizer_check(
                str(log), log.read_text(encoding="utf-8", errors="replace").splitlines()
            )

    def blocks_check(self, shell: Shell, name: str) -> None:
        files: set[str] = set()
        for block in page_blocks(page_text(name)):
            where = f"{name}:{block.line}"
            if block.commands and PROMPT.match(block.commands):
                self.preparation_check(shell, block.commands, where)
            elif block.commands:
                self.script_check(shell, block.commands, where)
            if block.reason:
                form = "run in another form" if block.commands else "not run"
                print(f"{where} is {form}: {block.reason}")
            elif "drax.open(" in block.text or "worker.py" in block.text:
                print(f"{where} is left to tests/bindings/test_manual.py")
            elif block.language in FILES:
                files.add(block_file(block))
                shell.save(block_file(block), block.text)
            elif block.language in RUN:
                check = self.script_check if block.language == "sh" else self.transcript_check
                check(shell, block.text, where)
                files -= set(re.findall(r"[\w.]+", block.text))
        self.assertEqual(files, set(), "programs that no command runs")

    def transcript_check(self, shell: Shell, transcript: str, where: str) -> None:
        for step in transcript_steps(transcript):
            repeatable = step.machines and REPEATABLE.match(step.command)
            deadline = time.monotonic() + (SETTLE_TIMEOUT_S if repeatable else 0)
            while difference := step_difference(shell, step):
                if time.monotonic() >= deadline:
                    self.fail(f"{where}: {step.command}{difference}")
                time.sleep(0.05)

    def preparation_check(self, shell: Shell, transcript: str, where: str) -> None:
        """Hidden commands on machines must succeed, whatever they print."""
        for step in transcript_steps(transcript):
            code, printed = Machines(shell).run(step.machines, step.command)
            self.assertEqual(code, 0, f"{where}: {step.command}{printed}")

    def script_check(self, shell: Shell, script: str, where: str) -> None:
        code, printed = shell.run(script)
        self.assertEqual(code, 0, f"{where}\n{printed}")

    def test_readme(self) -> None:
        self.page_check("README.md")

    def test_tutorial(self) -> None:
        self.page_check("docs/TUTORIAL.md")

    def test_pages_for_operators(self) -> None:
        """They run at the same time, because they spend most of it waiting for nodes."""
        pool = ThreadPoolExecutor(len(TOURS))
        self.addCleanup(pool.shutdown)
        for tour, check in [(tour, pool.submit(self.page_check, *tour)) for tour in TOURS]:
            with self.subTest(tour[0]):
                check.result()

    def test_cli(self) -> None:
        self.page_check("docs/reference/CLI.md")

    def test_embedding(self) -> None:
        self.page_check("docs/EMBEDDING.md")

    def test_protocol(self) -> None:
        self.page_check("docs/reference/PROTOCOL.md")


class TestWords(unittest.TestCase):
    def test_every_block_has_a_use(self) -> None:
        """Indented code, or a language that nobody knows, would be left out in silence."""
        left_out = 0
        for name in PAGES:
            text = page_text(name)
            for block in page_blocks(text):
                self.assertIn(block.language, LANGUAGES, f"{name}:{block.line}")
                left_out += block.reason is not None
            self.assertEqual(
                re.findall(r"\n\n(    .*)", re.sub(r"^```.*?^```$", "", text, flags=re.M | re.S)),
                [],
                name,
            )
            self.assertEqual(
                text.count("<!--"),
                sum(bool(block.reason or block.commands) for block in page_blocks(text)),
                name,
            )
        self.assertLessEqual(left_out, NOT_RUN_MOST)

    def test_the_way_to_production_is_short(self) -> None:
        """A command counts once for each machine, and so does a step that is only described."""
        section = page_text("docs/PRODUCTION.md").split("\n## ")[1]
        count = 0
        for part in re.split(r"^### \d+\. ", section, flags=re.M)[1:]:
            blocks = [block for block in page_blocks(part) if block.language == "console"]
            steps = [step for block in blocks for step in transcript_steps(block.text)]
            count += not steps
            for step in steps:
                loop = re.match(r"for \w+ in (.*); do", step.command)
                count += len(step.machines) * (len(loop[1].split()) if loop else 1)
        self.assertIn(count, range(1, PRODUCTION_COMMANDS_MOST + 1))

    def test_no_recipe_erases_a_directory(self) -> None:
        for page in (SOURCE / "docs").rglob("*.md"):
            self.assertNotIn("rm -rf", page.read_text(encoding="utf-8"), page)

    def test_every_command_and_flag_is_on_its_page(self) -> None:
        for program, name, pattern in (
            (
                CLI,
                "docs/reference/CLI.md",
                r"^  (?:-o, |-h, )?(?P<word>[a-z]+(?: [a-z]+)*|--[a-z]+)",
            ),
            (DRAXD, "docs/reference/DRAXD.md", r"^  (?P<word>--[a-z-]+)(?!.*\n +Internal\.)"),
        ):
            text = subprocess.run(
                [program, "--help"], capture_output=True, text=True, timeout=60, check=True
            ).stdout
            words = [match["word"] for match in re.finditer(pattern, text, re.M)]
            self.assertGreater(len(words), 10)
            for word in words:
                self.assertTrue(
                    re.search(rf"`{re.escape(word)}\b", page_text(name)), f"{name} lacks {word}"
                )

    def test_headline_figures_are_the_current_ones(self) -> None:
        """Each pair of figures in the README is in a row of the page that a benchmark renews."""
        table = page_text("README.md").split("| work |", 1)[1].split("\n\n", 1)[0]
        rows = table.splitlines()[2:]
        self.assertGreaterEqual(len(rows), 4)  # tests/bench/test_bench.py checks which ones
        for row in rows:
            cells = row.strip("| ").split(" | ")
            _, drax, other = (re.escape(cell) for cell in cells if cell != "-")
            page = page_text("docs/PERFORMANCE.md").replace("**", "")
            self.assertRegex(page, rf"\| {drax} [^|]*\| {other} ")

    def test_log_lines_are_those_of_the_sources(self) -> None:
        """The first column of the tables of log lines, `...` for what differs."""
        page = page_text("docs/reference/LOGS.md") + "\n"
        tables = re.findall(r"^\| log line \|.*?\n$", page, re.M | re.S)
        cells = re.findall(r"^\| (`.*?) \|", "".join(tables), re.M)
        lines = re.findall(r"`([^`]+)`", "".join(cells))
        self.assertGreater(len(lines), 8)
        texts = [
            re.sub(r'"[\s\\]*"', "", path.read_text(encoding="utf-8"))
            for folder in ("actors", "store", "broker")
            for path in (SOURCE / folder).rglob("*.[ch]")
        ]
        source = "\n".join(texts)
        patterns = {line: ".*".join(map(re.escape, line.strip(".").split("..."))) for line in lines}
        self.assertEqual([line for line in lines if not re.search(patterns[line], source)], [])


if __name__ == "__main__":
    unittest.main()
