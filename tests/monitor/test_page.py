"""The page in Chromium, by mouse and by keyboard. DRAX_SCREENSHOTS names a folder for pictures."""

import contextlib
import os
import re
import shutil
import subprocess
import tempfile
import time
from typing import Any

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.keys import Keys

from harness import CLI, Cluster, DraxTestCase, Process, cli_run, ports_find, wait_until
from keyed import cli
from watched import fleet_start, http_addr, with_http
from wire import RpcError

FLAGS = """--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking
--disable-component-update --disable-sync --disable-dev-shm-usage"""
MARKUP = "<img src=x onerror=document.title=1><b>&amp;"
# Below odd/: a name and its value, and how both are shown.
ODD: list[tuple[str | bytes, str | bytes, str, str]] = [
    (MARKUP, f"</pre>{MARKUP}", MARKUP, f"</pre>{MARKUP}"),
    ("a\0\x1b[2J\n", "one\ntwo\x07", r"a\x00\x1b[2J\n", "one\ntwo\\x07"),
    ("b #?&key=%41+", "", "b #?&key=%41+", ""),
    ("c\u202egpj.exe", "\u202eabc", r"c\u{202e}gpj.exe", r"\u{202e}abc"),
    ("d" * 4000, "x" * 1000000, "d" * 4000, "x" * 65536),
    ("שלום", "مرحبا بالعالم", "שלום", "مرحبا بالعالم"),
    (b"\xff\xfe", b"\x89PNG", r"\xff\xfe", "0000  " + "89 50 4e 47".ljust(47) + "  .PNG"),
]


def browser_open(folder: str) -> Any:
    options = webdriver.ChromeOptions()
    options.binary_location = shutil.which("chromium") or "chromium"
    for flag in FLAGS.split() + ["--no-sandbox"] * (os.geteuid() == 0):
        options.add_argument(flag)
    options.add_argument("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
    variables = {**os.environ, "HOME": folder, "TMPDIR": folder}
    service = Service(shutil.which("chromedriver") or "chromedriver", env=variables)
    return webdriver.Chrome(service=service, options=options)


class Page(DraxTestCase):
    browser: Any
    all: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.all = cls.class_cluster(3, each=with_http)
        with cls.all.nodes[0].client() as client:
            for first in range(0, 100000, 1000):
                keys = [f"hosts/rack-{n // 250:03}/host-{n:05}" for n in range(first, first + 1000)]
                client.call("txn", [], [["put", [key, "up"]] for key in keys], [])
            for name, value, _, _ in ODD:
                client.call("put", b"odd/" + os.fsencode(name), value)
            client.call("put", "config/color", "blue")
            client.call("put", "config/database", '{\n  "pool": 20\n}', ttl_ms=7200000)
        folder = tempfile.mkdtemp(prefix="drax-test-")
        cls.addClassCleanup(shutil.rmtree, folder, ignore_errors=True)
        cls.browser = browser_open(folder)
        cls.addClassCleanup(cls.browser.quit)

    def setUp(self) -> None:
        super().setUp()
        self.window(1600, "light")
        self.browser.get(f"http://{http_addr(self.all.nodes[0])}/")
        self.shows("#headline", "All 3 members are up")

    def tearDown(self) -> None:
        self.browser.get("about:blank")
        logged = [line for line in self.browser.get_log("browser") if line["source"] != "network"]
        self.assertEqual(logged, [])

    def window(self, width: int, scheme: str) -> None:
        size = {"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": False}
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", size)
        media = {"features": [{"name": "prefers-color-scheme", "value": scheme}]}
        self.browser.execute_cdp_cmd("Emulation.setEmulatedMedia", media)

    def value(self, expression: str) -> Any:
        return self.browser.execute_script(f"return {expression}")

    def texts(self, selector: str) -> list[str]:
        found = f"[...document.querySelectorAll({selector!r})]"
        return self.value(f"{found}.filter(e => e.checkVisibility()).map(e => e.textContent)")

    def shows(self, selector: str, *texts: str) -> None:
        try:
            wait_until(lambda: self.texts(selector) == list(texts), 30)
        except AssertionError:
            self.assertEqual(self.texts(selector), list(texts))

    def click(self, text: str) -> None:
        script = """return [...document.querySelectorAll("a, button")]
            .find(e => e.checkVisibility() && e.textContent === arguments[0])"""
        wait_until(lambda: self.browser.execute_script(script, text), 30, text).click()

    def press(self, *keys: str) -> None:
        webdriver.ActionChains(self.browser).send_keys(*keys).perform()

    def looks_check(self, name: str) -> None:
        """Nothing overflows the window, and the dark theme is dark."""
        for width, scheme in (360, "dark"), (360, "light"), (1600, "dark"), (1600, "light"):
            self.window(width, scheme)
            self.assertLessEqual(self.value("document.documentElement.scrollWidth"), width)
            red = self.value("parseInt(getComputedStyle(document.body).backgroundColor.slice(4))")
            self.assertEqual(red < 128, scheme == "dark")
            if folder := os.environ.get("DRAX_SCREENSHOTS"):
                self.browser.save_screenshot(f"{folder}/{name}-{width}-{scheme}.png")

    def test_a_killed_node_is_shown_within_two_seconds(self) -> None:
        first, victim, _ = self.all.nodes
        load = Process([CLI, "--endpoints", first.addr, *"bench mixed --rate 200 --keys 9".split()])
        self.addCleanup(first.call, "delete_tree", "bench")
        self.addCleanup(load.close)
        wait_until(lambda: all(text[0] != "n" for text in self.texts("#plots small")), 30, "plots")
        first.call("leader_transfer", victim.status()["node"])
        self.shows("#members .leader h2 :first-child", victim.addr)
        self.looks_check("cluster")
        self.addCleanup(victim.start)
        begin = time.monotonic()
        victim.crash()
        self.shows("#picture g.unreachable text", "down", victim.addr)
        took = time.monotonic() - begin
        print(f"shown after {took:.2f} s")
        self.assertLess(took, 2)
        self.shows("#headline", "1 of 3 members is unavailable")
        self.looks_check("killed")

    def test_a_fleet_shows_its_spares(self) -> None:
        self.browser.get(f"http://{http_addr(fleet_start(self, 5).followers()[0])}/")
        self.shows("#headline", "All 5 members are up")
        self.shows("#meaning", "The cluster is available, and can lose 1 of its voters.")
        self.shows("#members .spare .badge", "spare", "spare")
        self.assertIn("3 of 3 wanted", self.texts("#facts dd"))
        self.looks_check("fleet")

    def test_memory_that_is_not_measured_has_no_figure(self) -> None:
        memory = "#members dl > :nth-child(6) dd"
        wait_until(lambda: [text[-1] for text in self.texts(memory)] == ["%"] * 3, 30, "figures")
        # From now on, the members report what embedded nodes do.
        self.browser.execute_script("""const real = fetch;
            window.fetch = async (...request) => new Response((await (await real(...request))
                .text()).replace(/"memory_percent": ?[0-9]+/g, '"memory_percent": 0'))""")
        self.shows(memory, "–", "–", "–")

    def test_a_certificate_that_expires_is_a_problem(self) -> None:
        pki = self.directory()
        cli("cert", "new", pki, "--server", "m1", "--days", "9")
        etcd = ["--etcd", f"127.0.0.1:{ports_find(1)[0]}"]
        etcd += ["--etcd-cert", f"{pki}/server-m1.crt", "--etcd-key", f"{pki}/server-m1.key"]
        etcd += ["--etcd-ca", f"{pki}/ca.crt", "--open", "on"]
        node = self.node(flags=[*with_http()["flags"], *etcd])
        wait_until(lambda: node.status()["vitals"]["etcd"]["cert_expiry_s"], 30, "drax-etcd")
        self.browser.get(f"http://{http_addr(node)}/")
        self.shows("#verdict.warn h1", "The node is up")
        found = "\n".join(self.texts("#findings li"))
        self.assertRegex(found, rf"(?m)^{node.addr}: the certificate .* expires on [^.]* UTC\.$")
        facts = dict(zip(self.texts("#facts dt"), self.texts("#facts dd")))
        self.assertEqual(facts["Server cert expires"], "in 9 days")
        self.assertEqual(facts["Last backup"], "none known")
        self.assertRegex(facts["Size"], r"^[\d.]+ [kM]?B$")
        self.looks_check("findings")

        subprocess.run("openssl x509 -in server-m1.crt -key server-m1.key -days 0 "
                       "-out expired.crt".split(), cwd=pki, check=True)
        os.rename(f"{pki}/expired.crt", f"{pki}/server-m1.crt")
        node.restart()
        self.shows("#members p", "Unavailable: etcd clients reject this node, because its "
                                 "certificate has expired.")
        self.shows("#verdict.bad h1", "The node is unavailable")
        self.assertEqual(cli_run("health", "--all", endpoints=node.addr)[:2],
                         (1, f"{node.addr}\tcertificate_expired\n".encode()))
        self.looks_check("expired")

    def test_a_node_at_its_quota_is_not_called_unavailable(self) -> None:
        node = self.node(flags=[*with_http()["flags"], "--quota", "16MiB"])
        self.browser.get(f"http://{http_addr(node)}/")

        def shown() -> bool:
            with contextlib.suppress(RpcError):
                node.call("put", os.urandom(8).hex(), os.urandom(500_000))
            return self.texts("#verdict.warn h1") == ["Out of space"]

        wait_until(shown, 60, "the headline")
        self.assertEqual(cli_run("health", "--all", endpoints=node.addr)[0], 0)

    def test_a_finding_goes_when_its_member_is_back(self) -> None:
        node = self.all.nodes[1]
        node.crash()
        wait_until(lambda: node.addr in "".join(self.texts("#findings li")), 90, "the finding")
        node.start()
        self.shows("#headline", "All 3 members are up")
        self.assertNotIn("does not respond", "".join(self.texts("#findings li")))

    def test_the_end_of_its_own_node_is_shown(self) -> None:
        self.all.nodes[0].crash()
        self.shows("#headline", "This node is not responding")
        self.shows("#picture g.unreachable text", "down", self.all.nodes[0].addr)
        self.all.nodes[0].start()
        self.shows("#headline", "All 3 members are up")

    def step_shows(self) -> None:
        """It asks until it has 200 rows. An answer has up to 200, and fewer when its time is up."""
        pattern = r"^Showing the first (\d+)$"
        (said,) = wait_until(lambda: re.findall(pattern, self.texts("#count")[0]), 30)
        self.assertIn(int(said), range(200, 400))

    def test_100000_keys_by_level_and_by_search(self) -> None:
        self.click("Keys")
        self.click("hosts/")
        self.step_shows()
        self.click("Show more")
        self.click("rack-399/")
        self.click("host-99751")
        self.shows("#value pre", "up")
        self.looks_check("keys")
        self.click("All keys")
        self.shows("#entries a", "config/", "hosts/", "odd/")
        begin = time.monotonic()
        self.browser.find_element("id", "find").send_keys("HOST-99999")
        self.shows("#entries a", "hosts/rack-399/host-99999")
        self.shows("#count", "1 found")
        print(f"found after {time.monotonic() - begin:.2f} s")
        self.press(Keys.BACKSPACE * 5)  # all of them fit, and the page takes no more than it shows
        self.step_shows()

    def test_sizes(self) -> None:
        self.click("Sizes")
        self.shows("#sizes td:first-child", "hosts/", "odd/", "config/")
        self.shows("#sizes td:nth-child(3)", "2.7 MB", "1 MB", "47 B")
        self.shows("#sizes-total", "3.7 MB in 100,009 keys")
        self.looks_check("sizes")
        self.click("hosts/")
        self.shows("#sizes td:first-child", *(f"rack-{n:03}/" for n in range(100)), "300 more")
        self.shows("#sizes td:last-child", *["250"] * 100, "75,000")
        self.browser.get(f"http://{http_addr(self.all.nodes[0])}/#sizes?dir=odd/")
        by_size = sorted(ODD, key=lambda odd: -len(os.fsencode(odd[0]) + os.fsencode(odd[1])))
        self.shows("#sizes td:first-child", *(name for _, _, name, _ in by_size))
        self.assertEqual(self.texts("main img, main b"), [])
        self.looks_check("sizes-odd")
        self.click(MARKUP)
        self.shows("#value pre", f"</pre>{MARKUP}")

    def test_text_stays_text(self) -> None:
        self.click("Keys")
        self.click("odd/")
        self.shows("#entries a", *(name for _, _, name, _ in ODD))
        for number, (_, _, name, value) in enumerate(ODD):
            self.click(name)
            self.shows("#value h2, #value pre", f"odd/{name}", value)
            self.assertEqual(self.texts("main img, main b"), [])
            self.looks_check(f"odd{number}")

    def test_the_keyboard_alone(self) -> None:
        self.press(Keys.TAB, Keys.TAB, Keys.ENTER)
        for width in 1600, 360:
            self.window(width, "light")
            self.shows("#entries a", "config/", "hosts/", "odd/")
            self.press("/", Keys.DOWN, Keys.ENTER)
            self.shows(":focus", "color")
            self.press(Keys.DOWN, Keys.ENTER)
            self.shows("#value pre", '{\n  "pool": 20\n}')
            self.press(Keys.ESCAPE)
            self.shows("#value pre")
            self.shows(":focus", "database")
            self.press(Keys.LEFT)

    def test_changes_appear_without_a_reload(self) -> None:
        client = self.client(self.all.nodes[0])
        self.addCleanup(client.call, "delete_range", "live/", "live0")
        client.call("revision_raise", 10**13)  # as after a restore
        index = client.call("put", "live/b", MARKUP)["index"]
        self.click("Keys")
        self.click("live/")
        self.click("b")
        self.shows("#history td:last-child", MARKUP)
        self.shows("#history td:first-child", f"{index:,}")
        stored = '{"id":12345678901234567890,"2":[1.0,{ }],"1":"a,\\"{ }"}'
        client.call("put", "live/b", stored, ttl_ms=7200000)
        token = client.call("lock", "live/a", ttl_ms=600000, value="worker 1")["token"]
        self.addCleanup(client.call, "unlock", "live/a", token)
        self.shows("#entries a", "a", "b")
        self.shows(":focus", "b")
        lines = ["{", '  "id": 12345678901234567890,', '  "2": [', "    1.0,", "    {}", "  ],"]
        self.shows("#value pre", "\n".join([*lines, '  "1": "a,\\"{ }"', "}"]))
        self.shows("#history td:last-child", stored, MARKUP)
        self.assertIn("Expires in", self.texts("#value dt"))
        self.looks_check("live")
        self.click("Show as stored")
        self.shows("#value pre", stored)
        client.call("delete", "live/b")
        self.shows("#entries a", "a")
        self.shows("#history td:last-child", "deleted", stored, MARKUP)
        self.click("a")
        self.shows("#value dl div:nth-last-child(-n+2) dd", str(token), f"held, with token {token}")
        self.looks_check("lock")

    def test_with_a_key_it_shows_what_is_granted(self) -> None:
        node = self.node(flags=with_http()["flags"] + ["--key", f"{self.directory()}/key"])
        for key in "app/open/name", "app/secret/name":
            cli("put", key, "v", endpoints=node.home)
        self.browser.get(f"http://{http_addr(node)}/#keys")
        self.shows("#count code", "drax-cli user grant web --read DIR")
        cli("user", "grant", "web", "--read", "app/open", endpoints=node.home)
        self.browser.refresh()
        self.shows("#entries a", "app/open/")
        self.press("/", "name")
        self.shows("#entries a", "app/open/name")
        self.click("Sizes")
        self.shows("#sizes td", "app/open/")
        self.click("app/open/")
        self.shows("#sizes-total", "14 B in 1 key")
