"""Programs that fork while their node is at work. They run on the optimized build, because the
address sanitizer's allocator stays locked in a child if another thread was using it."""

from pathlib import Path

from harness import DraxTestCase, Process, ports_find, wait_until
from stranger import PATIENCE_S, SOURCE, python, run, variables
from test_python_hosts import page, uwsgi
from web_counter import SERVERS, Counter

EMBEDDED_APP = """
import drax, os, threading
db = drax.open(os.path.dirname(__file__) + "/data", shared=True, timeout=100)
log_threads = sum(thread.name == "drax log" for thread in threading.enumerate())
def application(environ, start):
    start("200 OK", [])
    return [f"{db.put('k', 'v') > 0} {log_threads}".encode()]
"""


class Forks(DraxTestCase):
    def test_python(self) -> None:
        env = variables()
        env["PYTHONPATH"] += f":{SOURCE}/bindings/python/tests"
        run(*python(), "-m", "unittest", "test_fork", env=env)

    def test_workers_share_a_counter(self) -> None:
        for server in SERVERS:
            with self.subTest(server):
                Counter(self, server, python(), variables()).check(rounds=1)

    def test_an_open_before_the_fork_of_uwsgi_warns_and_starts_no_thread(self) -> None:
        python()
        env = {**variables(), "PYTHONDONTWRITEBYTECODE": "1"}
        for master, lazy in (True, False), (False, False), (True, True):
            program, [port] = Path(self.directory()) / "app.py", ports_find(1)
            program.write_text(EMBEDDED_APP)
            command = [word for word in uwsgi(port, program) if master or word != "--master"]
            server = Process([*command, "--enable-threads", *["--lazy-apps"] * lazy], env)
            self.addCleanup(server.close)
            self.assertEqual(wait_until(lambda: page(port), PATIENCE_S), ["True", str(int(lazy))])
            warnings = [line for line in server.lines() if "Start uWSGI with --lazy-apps" in line]
            self.assertEqual(len(warnings), 0 if lazy else 1, server.log)
            if not lazy:
                server.line_wait(lambda line: "role=leader" in line, PATIENCE_S)
            server.close()
