"""A node whose three actors the test starts and stops itself, as another supervisor would."""

import signal
from typing import Any

from harness import ACTORS, PATIENCE_S, Node, Process


class SeparateNode(Node):
    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.parts: dict[str, Process] = {}

    def actor_start(self, actor: str, *flags: str, draxd: str = "", **options: Any) -> Process:
        argv = [draxd or self.draxd, *self.argv(actor)[1:], *flags]
        self.parts[actor] = Process(argv, self.env, self.log, **options)
        return self.parts[actor]

    def actor_end(self, actor: str) -> None:
        self.parts[actor].signal(signal.SIGKILL)
        self.parts[actor].wait(PATIENCE_S)
        self.parts.pop(actor).close()

    def start(self, wait: bool = False) -> "SeparateNode":
        for actor in ACTORS:
            self.actor_start(actor)
        return self

    def close(self) -> None:
        for part in self.parts.values():
            part.close()
        super().close()
