"""Programs that fork while their node is at work. ./run check runs these on the optimized build,
because the address sanitizer's allocator stays locked in a child if another thread was using it."""

from harness import DraxTestCase
from stranger import SOURCE, python, run, variables
from web_counter import SERVERS, Counter


class Forks(DraxTestCase):
    def test_python(self) -> None:
        env = variables()
        env["PYTHONPATH"] += f":{SOURCE}/bindings/python/tests"
        run(*python(), "-m", "unittest", "test_fork", env=env)

    def test_workers_share_a_counter(self) -> None:
        for server in SERVERS:
            with self.subTest(server):
                Counter(self, server, python(), variables()).check(rounds=1)
