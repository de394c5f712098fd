"""The present build offers every item of the release's interface.txt.

An item of the kind KIND is checked by the method `KIND_check(name, detail)`."""

from checker.files import Files
from checker.libraries import Libraries
from checker.programs import Programs
from checker.protocols import Protocols
from checker.release import facts_of, items


class Interface(Files, Libraries, Programs, Protocols):
    def test_every_item(self) -> None:
        nodes = self.old_cluster(facts_of("three"))
        self.server = nodes[0]
        self.commands_run()
        self.calls_make()
        for kind, name, detail in items():
            with self.subTest(f"{kind} {name}"):
                getattr(self, f"{kind}_check")(name, detail)
        print(f"{len(items())} items", flush=True)
