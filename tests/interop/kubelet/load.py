"""Users of the example application, and what their answers must show."""

import http.client
import itertools
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from typing import NamedTuple

INTERVAL_S = 0.05
VISITORS = 2
THREADS = 200  # enough for the requests that wait for a frozen instance
ANSWER_S = 10


class Visit(NamedTuple):
    number: int
    sent: float
    answered: float


class Load:
    """Changes of a setting arrive at a fixed rate, so an instance that hangs holds up no others.
    A few visitors also raise the counter, each after its last answer."""

    def __init__(self, address: Callable[[], tuple[str, int]]) -> None:
        self.address = address
        self.colors: dict[str, float] = {}  # the acknowledged values, with the time of the answer
        self.visits: list[Visit] = []
        self.failed: list[str] = []  # the paths of the writes that may or may not be applied
        self.done = threading.Event()
        self.pool = ThreadPoolExecutor(THREADS)
        self.users = [self.pool.submit(user) for user in [self.configure] + [self.visit] * VISITORS]

    def close(self) -> None:
        self.done.set()
        wait(self.users)
        self.pool.shutdown()
        for user in self.users:
            user.result()

    def write(self, method: str, path: str, body: str = "") -> str | None:
        """Returns None unless the application has answered with success."""
        connection = http.client.HTTPConnection(*self.address(), ANSWER_S)
        try:
            connection.request(method, path, body)
            response = connection.getresponse()
            text = response.read().decode()
            if response.status == 200 and text.endswith("\n"):
                return text
        except (OSError, http.client.HTTPException):
            pass
        finally:
            connection.close()
        self.failed.append(path)
        return None

    def visit(self) -> None:
        while not self.done.wait(2 * INTERVAL_S):
            sent = time.monotonic()
            if number := self.write("POST", "/visits"):
                self.visits.append(Visit(int(number), sent, time.monotonic()))

    def color_save(self, color: str) -> None:
        if self.write("PUT", "/color", color):
            self.colors[color] = time.monotonic()

    def configure(self) -> None:
        numbers = itertools.count()
        while not self.done.wait(INTERVAL_S):
            self.pool.submit(self.color_save, f"#{next(numbers):06}")

    def visits_check(self, read: Callable[[], int]) -> None:
        """A lost write, or a second cluster, would give out a number twice, or out of order."""
        visits = sorted(self.visits)
        for visit, following in itertools.pairwise(visits):
            assert visit.number < following.number, f"two visits have got {visit.number}"
            assert visit.sent < following.answered, f"{following} was answered before {visit}"
        stored = read()
        sent = VISITORS + len(self.visits) + self.failed.count("/visits")
        assert visits[-1].number <= stored <= sent, f"{stored} of {sent} visits, after {visits[-1]}"

    def pause(self, since: float) -> float:
        """The longest time from `since` until now in which no setting was saved."""
        times = sorted(answered for answered in self.colors.copy().values() if answered > since)
        return max(b - a for a, b in itertools.pairwise([since, *times, time.monotonic()]))
