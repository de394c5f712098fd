"""The Django site of docs/DJANGO.md, installed from a wheel that bundles Drax, and its backend."""

import http.client
import http.cookies
import json
import os
import pathlib
import re
import shutil
import signal
import sys
import urllib.parse

import bundled
from harness import DraxTestCase, wait_until
from stranger import HERE, PATIENCE_S, SOURCE, Program, python, run, variables
from test_fleets import Command, FleetTestCase

SITE = SOURCE / "bindings/python/examples/django_site"
PASSWORD = "open sesame"
ATTEMPTS = 5
# The site finds no library of Drax but those of the wheel.
SITE_VARIABLES = {
    "SITE_SECRET_KEY": "the same in all instances",
    "SITE_PASSWORD": PASSWORD,
    "SITE_HOSTS": "*",
    "LD_LIBRARY_PATH": "",
    "PYTHONPATH": "",
}
# To try another release of Django, name an interpreter that has it and cffi.
DJANGO_PYTHON = os.environ.get("DRAX_DJANGO_PYTHON", sys.executable)
SHELL = "from django.core.cache import cache; "
SERVER = """
import sys, wsgi
wsgi.cache.set("k", "of the server")
print("started", flush=True)
sys.stdin.read()
"""
SITE_TESTS = """
import os, time
from django.core.cache import cache
from django.test import SimpleTestCase

class First(SimpleTestCase):
    def test_cache(self):
        self.assertIsNone(cache.get("k"))
        cache.set("k", os.getpid())
        time.sleep(0.5)
        self.assertEqual(cache.get("k"), os.getpid())
        cache.clear()

class Second(First):
    pass
"""


class Browser:
    def __init__(self, site: "Site") -> None:
        self.network, self.cookies = site.network, http.cookies.SimpleCookie[str]()

    def request(self, host: int, path: str, **form: str) -> tuple[int, str]:
        headers = {
            "Cookie": "; ".join(f"{name}={each.value}" for name, each in self.cookies.items()),
            "Content-Type": "application/x-www-form-urlencoded",
        }
        connection = http.client.HTTPConnection(self.network.host(host), 8080, PATIENCE_S)
        try:
            body = urllib.parse.urlencode(form)
            connection.request("POST" if form else "GET", path, body, headers)
            response = connection.getresponse()
            for cookie in response.headers.get_all("Set-Cookie", []):
                self.cookies.load(cookie)
            return response.status, response.read().decode()
        finally:
            connection.close()

    def log_in(self, host: int, name: str, password: str) -> int:
        (token,) = re.findall(r'value="(\w+)"', self.request(host, "/")[1])
        form = {"csrfmiddlewaretoken": token, "name": name, "password": password}
        return self.request(host, "/login", **form)[0]


class Site(FleetTestCase):
    def instance_start(self, host: int, *flags: str, **env: str) -> None:
        shutil.copy(self.top / "drax.key", shutil.copytree(SITE, self.top / str(host)))
        gunicorn = *"-m gunicorn --bind :8080 --workers 2".split(), *flags, "wsgi"
        command: Command = "setsid", bundled.programs() / "python", *gunicorn
        self.start(host, command, **SITE_VARIABLES, FLEET_PEER="app:2380", **env)

    def voters_wait(self) -> None:
        for host in self.running:
            self.role_wait(host, "voter", probe="/")

    def test_a_login_and_a_rate_limit_survive_a_deploy_and_a_killed_instance(self) -> None:
        def logins_check() -> None:
            for host in self.running:
                self.assertEqual(ann.request(host, "/"), (200, "Hello, &lt;ann&gt;"))

        def guess(host: int) -> int:
            return Browser(self).log_in(host, "bob", "a guess")

        for host in range(3):
            self.instance_start(host)
        self.voters_wait()
        ann = Browser(self)
        self.assertEqual(ann.log_in(0, "<ann>", PASSWORD), 302)
        guesses = [guess(1)]

        for old, flags in enumerate(["--preload", "--threads=4", ""]):
            self.instance_start(old + 3, *flags.split(), FLEET_EXISTS="1")
            self.answer_wait(old + 3, "/", "200")
            logins_check()
            self.stop(self.running.pop(old))
            self.publish(*self.running)
            logins_check()
            guesses.append(guess(old + 3))
            self.voters_wait()

        victim = self.leader_host()
        os.killpg(self.running.pop(victim).process.pid, signal.SIGKILL)
        logins_check()
        guesses += [guess(host) for host in self.running]
        self.assertEqual(guesses, [403] * ATTEMPTS + [429])

        shutil.rmtree(self.top / "0")
        self.instance_start(0, FLEET_EXISTS="1")
        self.voters_wait()
        logins_check()
        self.assertEqual(Browser(self).log_in(0, "bob", PASSWORD), 429)
        self.assertEqual(Browser(self).log_in(0, "eve", PASSWORD), 302)
        self.assertEqual(self.inside(0, "drax-cli", "get", "django/:1:logins:bob").strip(), "7")
        shell = "manage.py", "shell", "-c", SHELL + "cache.delete('logins:bob')"
        self.inside(0, "python", *shell)
        self.assertEqual(Browser(self).log_in(max(self.running), "bob", PASSWORD), 302)

    def inside(self, host: int, program: str, *words: str) -> str:
        """Runs a program of the virtual environment in an instance."""
        env = SITE_VARIABLES | {"FLEET_PEER": "app:2380", "DRAX_ENDPOINTS": "./data"}
        return run(*self.place(host), bundled.programs() / program, *words, env=variables() | env)

    def leader_host(self) -> int:
        def leads(host: int) -> bool:
            status = json.loads(self.administer(host, "-o", "json", "status"))
            return status["leader"] == status["node"]

        return wait_until(lambda: list(filter(leads, self.running)), PATIENCE_S, "a leader")[0]


class Backend(DraxTestCase):
    def setUp(self) -> None:
        super().setUp()
        python()

    def test_its_calls(self) -> None:
        env = variables()
        env["PYTHONPATH"] += f":{HERE}"
        run(DJANGO_PYTHON, "-B", "-m", "unittest", "django_backend", env=env)

    def test_commands_and_tests_beside_a_running_server(self) -> None:
        site = shutil.copytree(SITE, pathlib.Path(self.directory(), "site"))
        (site / "tests.py").write_text(SITE_TESTS)
        temporary = self.directory()
        env = SITE_VARIABLES | variables() | {"TMPDIR": temporary}
        interpreter: Command = "env", "-C", site, DJANGO_PYTHON

        def manage(*words: str) -> str:
            return run(*interpreter, "manage.py", *words, env=env)

        manage("check")
        manage("test")
        self.assertFalse((site / "data").exists())
        server = Program(self, "", *interpreter, "-c", SERVER, env=env)
        self.assertEqual(server.line(), "started")
        manage("test", "--parallel=2")
        self.assertIn("of the server", manage("shell", "-c", SHELL + "print(cache.get('k'))"))
        self.assertEqual(os.listdir(temporary), [])

    def test_the_package_does_not_need_django(self) -> None:
        program = "import sys; sys.modules['django'] = sys.modules['asgiref'] = None; import drax"
        run(*python(), "-c", program, env=variables())

    def test_the_page_shows_the_example(self) -> None:
        example = "".join(path.read_text() for path in SITE.glob("*.py"))
        page = (SOURCE / "docs/DJANGO.md").read_text().partition("## The backend")[0]
        blocks = re.findall(r"```python\n(.*?)```", page, re.S)
        self.assertEqual([block in example for block in blocks], [True] * 3)
