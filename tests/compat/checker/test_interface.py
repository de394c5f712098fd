"""The present build offers every item of the release's interface.txt.

An item of the kind KIND is checked by the method `KIND_check(name, detail)`."""

from checker.files import Files
from checker.libraries import Libraries
from checker.programs import Programs
from checker.protocols import Protocols
from checker.release import EXPECTED, FOLDER, facts_of, items

BORROWED = EXPECTED.get("interface")  # a cluster of an earlier release


class Interface(Files, Libraries, Programs, Protocols):
    data_folder = FOLDER.with_name(BORROWED["release"]) if BORROWED else FOLDER

    def test_every_item(self) -> None:
        nodes = self.old_cluster(BORROWED or facts_of("three"))
        self.server = nodes[0]
        self.commands_run()
        self.calls_make()
        for kind, name, detail in items():
            with self.subTest(f"{kind} {name}"):
                getattr(self, f"{kind}_check")(name, detail)
        print(f"{len(items())} items", flush=True)
