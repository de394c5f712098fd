"""Opens the data of release 0.3.0 and checks it against home-v3.txt. check-v3.sh runs this."""

import pathlib

import interface
import recorded
from nodes import Node
from verdict import judge

HERE = pathlib.Path(__file__).resolve().parent


def data_check(expected: dict[str, recorded.Facts]) -> list[Node]:
    return recorded.data_check(expected, cluster_version=2)


def surface_check(nodes: list[Node]) -> None:
    recorded.options_check(nodes[0], HERE / "options-v3.txt")
    interface.check(nodes, HERE / "surface-v3.txt")


judge("0.3.0", HERE / "home-v3.tar.gz", data_check, surface_check)
