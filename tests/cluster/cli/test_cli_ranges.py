"""The flags and commands of drax-cli that need cluster version 2."""

import json
import unittest

from cli.test_cli_watch import Watcher
from harness import ServerTestCase
from typist import Typist


class Keeping(Typist):
    """A node that keeps previous values."""

    @classmethod
    def setUpClass(cls) -> None:
        super(ServerTestCase, cls).setUpClass()  # skips the node without the flag
        cls.server = cls.class_node(flags=["--history-previous", "on"])

    def put(self, key: str | bytes, value: str | bytes, **options: int) -> int:
        return int(self.c.call("put", key, value, **options)["index"])

    def lease(self) -> int:
        return int(self.c.call("lease_grant", 600000)["lease"])

    def test_one_level(self) -> None:
        self.fill("a", "d/a", "d/b/1", "d/b/2/3", "d/c", "/x/y")
        self.prints("ls d --shallow", "d/a\tD/A\nd/b/\t\nd/c\tD/C\n")
        self.prints("ls --shallow --keys", "/x/\na\nd/\n")
        self.prints("ls --prefix d/b --shallow --keys", "d/b/\n")
        pairs = json.loads(self.typed("ls d/b --shallow -o json")[0])["pairs"]
        self.assertEqual(pairs[1], {"key": "d/b/2/", "directory": True})
        self.refused("ls d --shallow --revision 1", "cannot be used together")

    def test_full_pairs(self) -> None:
        lease, created = self.lease(), self.put("d/a", "1")
        index = self.put("d/a", "2", lease=lease)
        other = self.put("d/b", "3")
        first = f"d/a\t2\t{index}\t{created}\t2\t{lease}\n"
        self.prints("get d/a --full", first)
        self.prints("ls d --full", f"{first}d/b\t3\t{other}\t{other}\t1\t-\n")
        head = self.typed("ls d --full -o table")[0].splitlines()[0]
        self.assertEqual(head.split(), ["KEY", "VALUE", "INDEX", "CREATED", "VERSION", "LEASE"])

    def test_an_earlier_revision(self) -> None:
        self.fill("d", "d/a", "d/b", "d0")
        then = self.put("d/c", "old")
        self.typed("rmtree d")
        now = self.put("d/c", "new")
        self.prints(f"get d/c --rev {then}", "old\n")
        self.prints(f"ls d --revision {then}", "d/a\tD/A\nd/b\tD/B\nd/c\told\n")
        self.prints(f"ls --start d/b --before d0 --keys --revision {then}", "d/b\nd/c\n")
        self.prints(f"get --prefix d --keys --limit 2 --revision {then}", "d\nd/a\n")
        self.prints(f"ls d --revision {then + 1}", "", code=1)
        self.refused(f"get d/c --revision {now + 1}", "INVALID_ARGUMENT")
        self.prints(f"compact {now}", "")
        self.refused(f"get d/c --revision {then}", "COMPACTED", code=1)
        self.refused(f"compact {now}", "COMPACTED", code=1)
        self.refused("compact now", "not a revision")

    def test_all_pages_are_of_the_revision(self) -> None:
        names = ["big/" + "k" * 4092, "big/l", "big/m"]
        then = max(self.put(name, "x" * 600000) for name in names)
        self.typed("rmtree big")
        lines = self.typed(f"ls big --revision {then}")[0].splitlines()
        self.assertEqual([line.split("\t")[0] for line in lines], names)

    def test_deleting_ranges(self) -> None:
        self.fill("a", "b", "c", "d", "da", "e", "f")
        self.prints("del a --before c", "2\n")
        self.refused("del a --before c", "no such keys", code=1)
        self.prints("del --prefix d --previous", "d\tD\nda\tDA\n")
        self.prints("del c x e --prev-kv", "c\tC\ne\tE\n", code=1)
        self.refused("del a --before ''", "empty")
        self.refused("del a b --before z", "exactly one KEY")
        self.assertEqual(list(self.held()), ["f"])

    def test_a_prefix_is_deleted_at_one_revision(self) -> None:
        self.fill(*(f"k{number}" for number in range(300)))
        before = self.put("l", "")
        deleted = json.loads(self.typed("del --prefix k -o json")[0])
        self.assertEqual(deleted, {"deleted": 300, "revision": before + 1})

    def test_keeping_the_value_or_the_lease(self) -> None:
        lease, index = self.lease(), self.put("k", "old")
        self.prints(f"lease attach {lease} k", f"{index + 1}\n")
        self.prints("put k new --keep-lease --previous", f"{index + 2}\nk\told\n")
        self.prints("put l new --previous", f"{index + 3}\n")
        self.prints(f"lease get {lease} --keys", "k\n")
        self.refused("put missing v --keep-lease", "KEY_NOT_FOUND", code=1)
        self.refused(f"lease attach {lease} missing", "KEY_NOT_FOUND", code=1)

    def test_more_keys_on_a_lease_than_a_page(self) -> None:
        lease, names = self.lease(), [f"{number:04000}" for number in range(300)]
        for msgid in [self.c.send("put", name, "", {"lease": lease}) for name in names]:
            self.c.answer(msgid, 60)
        self.assertEqual(self.typed(f"lease get {lease} --keys")[0].split(), names)

    def test_catching_up(self) -> None:
        first = self.put("b", "1")
        self.put("b", "2")
        self.put("z", "beside")
        self.c.call("delete", "b")
        end = f"progress\t{first + 3}\t\t\n"
        self.prints(
            f"watch a --before c --from {first} --full --previous --once",
            f"put\t{first}\tb\t1\t{first}\t1\t-\t-\t\n"
            f"put\t{first + 1}\tb\t2\t{first}\t2\t-\t{first}\t1\n"
            f"delete\t{first + 3}\tb\t\t-\t-\t-\t{first + 1}\t2\n{end}",
        )
        self.prints("watch --tree '' --once", f"current\t{first + 2}\tz\tbeside\n{end}")
        self.prints("watch --prefix z --changes --once", end)
        self.typed(f"compact {first + 1}")
        self.refused(f"watch b --from {first} --once", "COMPACTED", code=1)

    def test_previous_values_in_json(self) -> None:
        index = self.put("d/k", "old")
        watcher = Watcher(self.server.addr, "-o", "json", "watch", "--tree", "d", "--previous")
        self.addCleanup(watcher.kill)
        watcher.expect(1)
        self.put("d/k", "new")
        previous = {"value": "old", "index": index, "created": index, "version": 1}
        self.assertEqual(json.loads(watcher.expect(2)[1])["previous"], previous)
        self.assertEqual(watcher.end(), (0, ""))


class NotKeeping(Typist):
    def test_the_error_names_the_setting(self) -> None:
        then = self.c.call("put", "k", "old")["index"]
        self.fill("k")
        self.refused(f"get k --revision {then}", "--history-previous", code=1)
        self.refused("watch k --previous", "--history-previous")


if __name__ == "__main__":
    unittest.main()
