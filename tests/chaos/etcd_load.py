"""The load of workload.py with etcd clients among the native ones, and its further checks."""

from typing import Any

from etcd_clients import EtcdWatcher, EtcdWorker, JointRecord, NativeWorker, resume_revision
from harness import ACTORS, wait_until
from revisions import Change, log_of, reads_check, watch_check, writes_check
from wire import key_bytes
from workload import LoadTestCase, Worker


def log_read(node: Any) -> list[Change]:
    """Reads a node's history with the native protocol."""
    events, start = [], 1
    with node.client() as client:
        while True:
            page = client.call("history_tree", "chaos", {"from": start}, timeout=30)
            assert page["first"] <= start, f"the history of {node.name} starts at {page['first']}"
            events += page["events"]
            start = page["next"]
            if start > page["revision"]:
                return log_of((event["index"], key_bytes(event["key"]).decode(), event.get("value"))
                              for event in events)


class EtcdLoadTestCase(LoadTestCase):
    """Needs the nodes of an EtcdArena."""

    LED_S = 2
    record: Any  # None only before the load starts

    def setUp(self) -> None:
        super().setUp()
        self.etcd_watchers: list[EtcdWatcher] = []
        self.addCleanup(self.etcd_watchers_end)

    def record_new(self) -> JointRecord:
        return JointRecord()

    def worker_new(self, number: int) -> Worker:
        kind = EtcdWorker if number % 2 else NativeWorker
        return kind(number, self.loaded, self.record, self.LARGE_SHARE)

    def load_start(self, nodes: list[Any]) -> None:
        super().load_start(nodes)
        self.etcd_watchers = [EtcdWatcher(number, some, self.record.problems)
                              for number, some in enumerate([nodes, *([node] for node in nodes)])]
        for watcher in self.etcd_watchers:
            watcher.start()

    def etcd_watchers_end(self) -> None:
        for watcher in self.etcd_watchers:
            watcher.ending.set()
        for watcher in self.etcd_watchers:
            watcher.join(60)

    def whole(self) -> bool:
        return all(set(node.actors()) == set(ACTORS) for node in self.loaded)

    def verify(self) -> None:
        super().verify()
        log = log_read(self.loaded[0])
        for node in self.loaded[1:]:
            self.assertTrue(log_read(node) == log, f"{node.name} has another history")
        writes_check(log, self.record.changes)
        reads_check(log, self.record.reads)
        self.watches_verify(log)

    def watches_verify(self, log: list[Change]) -> None:
        def complete() -> bool:
            reached = min(resume_revision(watcher.watch) for watcher in self.etcd_watchers)
            return reached > log[-1].revision or bool(self.record.problems)

        wait_until(complete, 60, "the etcd watchers reach the last revision")
        self.etcd_watchers_end()
        self.assertEqual(self.record.problems, [])
        replays = [watch for watcher in self.etcd_watchers for watch in watcher.replays]
        watches = [watcher.watch for watcher in self.etcd_watchers] + replays
        for watch in watches:
            watch_check(log, watch)
        responses = [response for watch in watches for response in watch.responses]
        events = [response for response in responses if isinstance(response, list)]
        self.assertLess(len(events), len(responses), "no progress notification was checked")
        print(f"etcd watches: {len(log)} changes, {len(replays)} streams,",
              f"{sum(map(len, events))} events, {len(responses) - len(events)} progress",
              "notifications", flush=True)
