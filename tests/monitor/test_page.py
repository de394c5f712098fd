"""The page in Chromium, by mouse and by keyboard. DRAX_SCREENSHOTS names a folder for pictures."""

import calendar
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from typing import Any

from selenium import webdriver
from selenium.webdriver.common.keys import Keys

from browser import browser_open
from harness import CLI, Cluster, DraxTestCase, Node, Process, cli_run, ports_find, wait_until
from keyed import cli
from watched import fleet_start, http_addr, spares_wait, with_http
from wire import RpcError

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
# Keeps each state of the headline, the findings and the picture that the page shows.
RECORDER = """window.seen = [];
new MutationObserver(() => seen.push(["headline", "findings", "picture"].map(id =>
    document.getElementById(id)).map(e => e.checkVisibility() ? e.textContent : "")))
    .observe(document.body, {subtree: true, childList: true, attributes: true})"""
# Whether some text is outside of the window, or is clipped by a box that does not scroll.
CLIPPED = """[...document.querySelectorAll("header *, main *")].filter(e => e.checkVisibility() &&
    (e.getBoundingClientRect().right > innerWidth && !e.closest("pre.dump") ||
     getComputedStyle(e).overflowX === "hidden" && e.scrollWidth > e.clientWidth + 1))
    .map(e => e.outerHTML.slice(0, 80))"""


def utc_in(text: str) -> int:
    (found,) = re.findall(r"([\d-]{10} [\d:]{8}) UTC", text)
    return calendar.timegm(time.strptime(found, "%Y-%m-%d %H:%M:%S"))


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

    def matches(self, selector: str, *patterns: str) -> None:
        whole = "^" + "\n".join(patterns) + "$"
        with contextlib.suppress(AssertionError):
            wait_until(lambda: re.search(whole, "\n".join(self.texts(selector))), 30)
            return
        self.assertRegex("\n".join(self.texts(selector)), whole)

    def visit(self, node: Node, view: str = "") -> None:
        self.browser.get(f"http://{http_addr(node)}/#{view}")

    def search(self, text: str) -> None:
        box = self.browser.find_element("id", "find")
        box.send_keys(Keys.CONTROL, "a")
        box.send_keys(text)

    def keys_put(self, pairs: dict[str, str]) -> None:
        for key, value in pairs.items():
            self.all.nodes[0].call("put", key, value)
            self.addCleanup(self.all.nodes[0].call, "delete", key)

    def click(self, text: str) -> None:
        script = """return [...document.querySelectorAll("a, button")]
            .find(e => e.checkVisibility() && e.textContent === arguments[0])"""
        wait_until(lambda: self.browser.execute_script(script, text), 30, text).click()

    def press(self, *keys: str) -> None:
        webdriver.ActionChains(self.browser).send_keys(*keys).perform()

    def looks_check(self, name: str) -> None:
        """Nothing overflows the window or is cut off, and the dark theme is dark."""
        for width, scheme in (360, "dark"), (360, "light"), (1600, "dark"), (1600, "light"):
            self.window(width, scheme)
            self.assertLessEqual(self.value("document.documentElement.scrollWidth"), width)
            self.assertEqual(self.value(CLIPPED), [])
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
        self.shows("#picture .unreachable > *", victim.addr, "unreachable")
        took = time.monotonic() - begin
        print(f"shown after {took:.2f} s")
        self.assertLess(took, 2)
        self.shows("#headline", "1 of 3 members is unavailable")
        self.looks_check("killed")

    def test_a_fleet_shows_standings_and_what_changed_while_nobody_looked(self) -> None:
        self.browser.get("about:blank")
        fleet = fleet_start(self, 5)
        victim, spares = fleet.leader(), spares_wait(fleet)
        begin = time.time()
        victim.crash()
        (spare,) = spares_wait(fleet)
        end, leader = time.time(), fleet.leader()
        heir = next(n for n in spares if n is not spare)
        # A node that returns sees these changes late, and must not report them as new.
        time.sleep(4)  # records that are closer count as one
        victim.start()
        spares_wait(fleet)

        self.visit(spare)
        self.shows("#headline", "All 5 members are up")
        self.shows("#meaning", "The cluster is available, and can lose 1 of its voters.")
        self.shows("#members .spare .badge", "spare", "spare")
        self.assertIn("3 of 3", self.texts("#facts dd"))

        def standings_agree() -> bool:
            standings = dict.fromkeys(fleet.addrs(), "voter") | {fleet.leader().addr: "leader"}
            standings |= {spare.addr: "spare", victim.addr: "spare"}
            shown = zip(self.texts("#picture span"), self.texts("#picture strong"))
            return dict(shown) == standings

        wait_until(standings_agree, 30, "the names and standings")
        wait_until(lambda: f"{victim.addr} was added." in self.texts("#changes span")[:2], 30)
        wait_until(lambda: "a spare can replace it" in "".join(self.texts("#changes span")), 30)
        changes = list(zip(map(utc_in, self.texts("#changes time")), self.texts("#changes span")))
        for pattern in (
            f"{leader.addr} became the leader: the cluster had lost its leader",
            f"{victim.addr} was removed: it does not answer, and a spare can replace it",
            f"{heir.addr} became a voter: a voter is missing",
        ):
            (seconds,) = [seconds for seconds, text in changes if re.match(pattern, text)]
            self.assertTrue(begin - 1 <= seconds <= end + 1, (pattern, begin, seconds, end))
        self.assertEqual(sum("was removed" in text for _, text in changes), 1, changes)
        self.looks_check("fleet")

        leader.call("leader_transfer", heir.status()["node"])
        handover = {f"{leader.addr} stepped down: a client asked for it.",
                    f"{heir.addr} became the leader: the previous leader handed over."}
        wait_until(lambda: handover <= set(self.texts("#changes span")), 30, "the handover")

    def test_a_node_that_has_not_joined_says_what_it_waits_for(self) -> None:
        absent = self.node("absent", start=False)
        node = self.node(start=False, peers=[absent.addr], **with_http())
        node.start(wait=False).log_wait("serving http")
        self.visit(node)
        self.shows("#headline", "This node has not joined a cluster yet")
        self.matches("#awaited", f"Waiting: no answer from --peer {absent.addr}: check that .*")
        self.assertEqual(self.texts("#findings li, #facts dd"), [])
        self.looks_check("seeking")
        absent.start()
        self.shows("#headline", "All 2 members are up")
        self.shows("#old")

    def test_an_outage_marks_all_that_may_be_old(self) -> None:
        first, *others = self.all.nodes
        token = first.call("lock", "config/job", ttl_ms=600000)["token"]
        self.addCleanup(first.call, "unlock", "config/job", token)
        self.click("Locks")
        self.shows("#held a", "config/job")  # the last waiter of another test may still have one
        self.shows("#old")
        self.browser.get("about:blank")
        self.addCleanup(self.all.leader)
        for node in others:
            self.addCleanup(lambda node=node: node.alive() or node.start(wait=False))
            node.crash()
        lost = time.time()
        wait_until(lambda: not first.status()["leader"], 30, "the loss of the leader")
        for view, figure in (
            ("keys?dir=config/&key=config/job", "#holder"),
            ("keys?dir=config/", "#entries a"),
            ("locks", "#held li"),
            ("sizes?dir=config/", "#sizes td"),
            ("cluster", "#facts dd"),
        ):
            self.browser.get("about:blank")
            self.visit(first, view)
            wait_until(lambda: self.texts(figure), 30, view)
            (notice,) = self.texts("#old")  # it is there as soon as any figure is
            self.assertIn("This copy of the keys may be old", notice)
            self.assertTrue(lost - 10 <= utc_in(notice) <= lost, (notice, lost))
            self.looks_check(f"outage-{figure[1:5]}")
        self.shows("#headline", "No quorum")
        facts = dict(zip(self.texts("#facts dt"), self.texts("#facts dd")))
        self.assertEqual(facts["Voters that answer"], "1 of 3")

        # The notice stays until the locks themselves have been read again.
        self.click("Locks")
        self.shows("#held a", "config/job")
        self.browser.execute_script("""const real = fetch;
            const gate = new Promise(resolve => window.gateOpen = resolve);
            window.fetch = async (url, options) => {
                if (!url.includes("locks")) return real(url, options);
                window.gated = true;
                await gate;
                return real(url);
            }""")
        wait_until(lambda: self.value("window.gated"), 30, "the next request")
        for node in others:
            node.start(wait=False)
        wait_until(lambda: self.value("headline.textContent").startswith("All 3"), 60, "a quorum")
        self.matches("#old", ".*may be old, because no quorum has confirmed it.*")
        self.value("gateOpen()")
        self.shows("#old")

    def test_a_stuck_job_shows_its_holder_and_its_waiters(self) -> None:
        first = self.all.nodes[0]
        self.keys_put({"jobs/plain": "v"})
        holder = Process([CLI, "--endpoints", first.addr, "lock", "jobs/report"])
        self.addCleanup(holder.close)
        self.addCleanup(holder.wait, 30)
        self.addCleanup(holder.signal, signal.SIGTERM)
        self.click("Locks")
        self.shows("#held a", "jobs/report")
        for waiting, host in enumerate([MARKUP, b"a\xff"], 1):
            self.client(first).send("lock", "jobs/report",
                                    {"ttl_ms": 1000, "host": host, "pid": 10 - waiting})
            self.shows("#held .badge", f"{waiting} waiting")
        age = r", for [\d.]+ (ms|s|min)"
        party = re.escape(f"{socket.gethostname()}, pid {holder.pid}") + age
        self.matches("#held a + span", party)
        self.looks_check("locks")
        self.click("jobs/report")
        self.matches("#holder", f"Held by {party}")
        self.matches("#lock li", f"{re.escape(MARKUP)}, pid 9{age}", rf"a\\xff, pid 8{age}")
        self.shows("#entries li", "plain", "reportlocked")
        self.assertEqual(self.texts("main img, main b"), [])
        self.looks_check("lock")

    def test_memory_that_is_not_measured_has_no_figure(self) -> None:
        memory = "#members dl > :nth-child(6) dd"
        wait_until(lambda: [text[-1] for text in self.texts(memory)] == ["%"] * 3, 30, "figures")
        # From now on, the members report what embedded nodes do.
        self.browser.execute_script("""const real = fetch;
            window.fetch = async (...request) => {
                const response = await real(...request);
                return new Response((await response.text())
                    .replace(/"memory_percent": ?[0-9]+/g, '"memory_percent": 0'), response);
            }""")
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

    def test_the_headline_and_the_findings_always_agree(self) -> None:
        node = self.all.nodes[1]
        wait_until(lambda: self.texts("#verdict:not(.unchecked)"), 30, "the first findings")
        self.browser.execute_script(RECORDER)
        node.crash()
        self.shows("#headline", "1 of 3 members is unavailable")
        down = f"{node.addr}: the node does not respond."
        wait_until(lambda: down in self.texts("#findings li"), 10, "the finding")
        node.start()
        self.shows("#headline", "All 3 members are up")
        seen = self.value("seen")
        self.assertGreater(len(seen), 1)
        for headline, findings, picture in seen:
            if headline == "This node is not responding":
                continue  # on a busy machine
            if f"{node.addr}unreachable" in picture:
                self.assertNotIn("All", headline)
                self.assertIn(node.addr, findings)
            elif headline.startswith("All"):
                self.assertNotRegex(findings, "does not respond|no leader|lost quorum")

    def test_the_end_of_its_own_node_is_shown(self) -> None:
        self.all.nodes[0].crash()
        self.shows("#headline", "This node is not responding")
        self.shows("#picture .unreachable > *", self.all.nodes[0].addr, "unreachable")
        self.matches("#old", ".*may be old, because the node is not responding.* UTC.*")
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

    def test_a_search_takes_paths_words_and_any_case(self) -> None:
        report, city = "config/annual report 2027", "config/ZÜRICH-οδος"
        self.keys_put({report: "v", city: "v", "live/color": "v"})
        self.visit(self.all.nodes[0], "keys?dir=config/")
        for text, found in (
            ("config/color", "config/color"),
            (" /live/color ", "live/color"),
            ("annual report 2027 ", "annual report 2027"),
            ("zürich-ΟΔΟΣ", "ZÜRICH-οδος"),
            ("2027  Annual", "annual report 2027"),
        ):
            self.search(text)
            self.shows("#entries a", found)
        self.search("annual color")
        self.shows("#count", "0 found")

    def test_the_history_shows_what_changed_in_a_long_value(self) -> None:
        def document(**changes: str) -> str:
            fields = {f"field{n}": f"value of number {n * n}" for n in range(3000)}
            return json.dumps(fields | changes, ensure_ascii=False)

        self.keys_put({"config/long": document()})
        self.all.nodes[0].call("put", "config/long", document(field2500="é" + MARKUP))
        self.visit(self.all.nodes[0], "keys?dir=config/&key=config/long")
        self.shows("#history :is(del, ins)", "value of number 6250000", "é" + MARKUP)
        self.assertIn('"field2500": "', self.texts("#history td:last-child")[0])
        # This one arrives in a page of its own, and has two edits. The letters share a byte.
        self.all.nodes[0].call("put", "config/long", document(field9="!", field2500="è" + MARKUP))
        self.shows("#history tr:first-child :is(del, ins)", "value of number 81", "!", "é", "è")
        self.assertEqual(self.texts("main img, main b"), [])
        self.looks_check("difference")
        for middle in b"\xfe", b"\xfd":
            self.all.nodes[0].call("put", "config/long", b"\xff" * 500 + middle + b"\xff" * 500)
        self.shows("#history tr:first-child :is(del, ins)", r"\xfe", r"\xfd")

    def test_long_names_can_be_read(self) -> None:
        folder = "tenants-" + "0123456789abcdef" * 5 + "/"
        name = "a-name-that-differs-only-at-its-end-" * 5
        self.keys_put({f"{folder}{name}1": "v", f"{folder}{name}2": "v"})
        for view, selector in ("keys", "#entries a"), ("sizes", "#sizes td a"):
            self.visit(self.all.nodes[0], f"{view}?dir={folder}")
            self.shows(selector, f"{name}1", f"{name}2")
            self.looks_check(f"long-{view}")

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
        self.shows("#lock h3", f"Lock, with token {token}", "Nobody waits")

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
        for key in "app/secret/job", "app/open/job":
            self.addCleanup(Process([CLI, "--endpoints", node.home, "lock", key]).close)
            wait_until(lambda: cli_run("get", key, endpoints=node.home)[0] == 0, 30, "the lock")
        self.click("Locks")
        self.shows("#held a", "app/open/job")
