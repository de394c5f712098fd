"""The Watch service: ids, filters, fragments, progress, compaction and slow readers."""

from collections import defaultdict
from typing import Any

from etcd_harness import PROCESSES, EtcdNode, EtcdTestCase
from grpc_client import GrpcClient, prefix
from harness import pid_rss, wait_until

DELETE = 1
BEHIND_EVENTS = 40


class Watch(EtcdTestCase):
    server: EtcdNode

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.server = cls.class_etcd_node()

    def setUp(self) -> None:
        super().setUp()
        self.etcd = GrpcClient(self, self.server)
        self.stream = self.etcd.stream()

    def test_ids_and_refusals(self) -> None:
        for chosen, end in (0, b""), (1, b""), (0, b""), (1, b""), (0, b"a"), (0, b""):
            self.stream.send(create_request={"key": b"ids", "watch_id": chosen, "range_end": end})
        self.stream.send(cancel_request={"watch_id": 99})
        self.stream.send(cancel_request={"watch_id": 2})
        got = [self.stream.next() for _ in range(7)]
        self.assertEqual([(r.watch_id, r.created, r.canceled, r.cancel_reason) for r in got], [
            (0, True, False, ""), (1, True, False, ""), (2, True, False, ""),
            (-1, True, True, "mvcc: duplicate watch ID provided on the WatchStream"),
            (-1, True, True, "mvcc: watcher range is empty"),
            (3, True, False, ""), (2, False, True, "")])
        self.stream.end_requests()
        self.etcd.put(b"ids")
        self.etcd.put(b"ids")
        self.assertEqual(sorted(self.stream.next().watch_id for _ in range(6)), [0, 0, 1, 1, 3, 3])

    def test_watches_of_one_key_keep_their_own_ids_and_filters(self) -> None:
        streams = self.stream, GrpcClient(self, self.server).stream()
        filters = [[], [], ["NOPUT"], ["NODELETE"]] * 10  # more than share a notification
        for each in filters:
            for stream in streams:
                stream.create(key=b"shared", filters=each)
        puts = [self.etcd.put(b"shared") for _ in range(20)]  # more than a watch's credit
        deletes = [self.etcd.call("DeleteRange", key=b"shared").header.revision]
        for stream in streams:
            seen: list[list[int]] = [[] for _ in filters]
            for response in stream.until_progress():
                seen[response.watch_id] += [event.kv.mod_revision for event in response.events]
            self.assertEqual(seen, [puts + deletes, puts + deletes, deletes, puts] * 10)

    def test_the_past_with_previous_pairs_and_a_filter(self) -> None:
        lease = self.etcd.grant()
        start = self.etcd.put(b"past", b"1", lease=lease)
        self.etcd.call("LeaseRevoke", ID=lease)
        self.etcd.put(b"past", b"2")
        self.stream.create(key=b"past", start_revision=start, prev_kv=True, filters=["NOPUT"])
        self.etcd.call("DeleteRange", key=b"past")
        self.assertEqual([(e.type, e.kv.mod_revision, e.kv.version, e.prev_kv.key, e.prev_kv.value,
                           e.prev_kv.lease) for e in self.stream.events(2)],
                         [(DELETE, start + 1, 0, b"past", b"1", lease),
                          (DELETE, start + 3, 0, b"past", b"2", 0)])

    def test_a_large_revision_is_split_only_on_request(self) -> None:
        for name in b"1", b"2", b"3":
            self.etcd.put(b"big/" + name, bytes(700000))
        whole = self.etcd.stream()
        whole.create(**prefix(b"big/"), prev_kv=True)
        self.stream.create(**prefix(b"big/"), prev_kv=True, fragment=True)
        self.etcd.call("DeleteRange", **prefix(b"big/"))
        got = [whole.next(), self.stream.next(), self.stream.next()]
        self.assertEqual([(len(r.events), r.fragment) for r in got],
                         [(3, False), (2, True), (1, False)])

    def test_a_compacted_watch_is_created_and_then_cancelled(self) -> None:
        old, floor = self.etcd.put(b"gone"), self.etcd.put(b"gone")
        self.etcd.call("Compact", revision=floor)
        created, ended = self.stream.create(key=b"gone", start_revision=old), self.stream.next()
        self.assertEqual((created.created, created.canceled), (True, False))
        self.assertEqual((ended.canceled, ended.compact_revision), (True, floor))
        self.stream.create(key=b"gone", start_revision=floor)
        self.assertEqual(self.stream.events(1)[0].kv.mod_revision, floor)

    def test_the_compacted_revision_has_no_previous_pairs(self) -> None:
        first = self.etcd.put(b"edge/a", b"1")
        self.etcd.put(b"edge/b", b"1")
        floor = self.etcd.call("Txn", success=[
            {"request_put": {"key": b"edge/a", "value": b"2"}},
            {"request_delete_range": {"key": b"edge/b"}}]).header.revision
        self.etcd.put(b"edge/a", b"3")

        def previous_values() -> list[bytes | None]:
            self.stream.create(**prefix(b"edge/"), start_revision=floor, prev_kv=True)
            return [event.prev_kv.value if event.HasField("prev_kv") else None
                    for event in self.stream.events(3)]

        self.etcd.call("Compact", revision=first)
        self.assertEqual(previous_values(), [b"1", b"1", b"2"])
        self.etcd.call("Compact", revision=floor)
        self.assertEqual(previous_values(), [None, None, b"2"])
        native = self.server.call("watch_tree", "edge", previous=True, wait_ms=0, **{"from": floor})
        self.assertEqual([e["previous"]["value"] for e in native["events"]], [b"1", b"1", b"2"])

    def test_progress_is_not_ahead_of_the_store(self) -> None:
        revision = self.etcd.put(b"elsewhere")
        self.stream.create(key=b"future", start_revision=revision + 1)
        self.stream.send(progress_request={})
        got = self.stream.next()
        self.assertEqual((got.watch_id, got.header.revision), (-1, revision))

    def test_progress_is_not_from_before_the_start_of_a_watch(self) -> None:
        revision = self.etcd.put(b"elsewhere")
        self.stream.create(key=b"present")
        future = self.stream.create(key=b"future", start_revision=revision + 2)
        self.stream.send(progress_request={})
        self.stream.send(cancel_request={"watch_id": future.watch_id})  # it is served afterwards
        self.assertTrue(self.stream.next().canceled)

    def progress_ask_while_behind(self, key: bytes) -> list[int]:
        """Begins a watch that has more events than a stream takes unread, and asks for progress.
        Returns the revisions of those events."""
        revisions = [self.etcd.put(key, bytes(150000)) for _ in range(BEHIND_EVENTS)]
        self.stream.send(create_request={"key": key, "start_revision": revisions[0]})
        self.stream.send(progress_request={})
        return revisions

    def responses_after_a_marker(self, count: int, **marker: Any) -> list[tuple[str, int]]:
        """Creates a second watch, and returns the kinds and revisions of `count` other responses.
        Requests are served in order, so the place of its response shows when the earlier ones
        were served."""
        self.stream.send(create_request={"key": b"marker", **marker})
        self.stream.send(cancel_request={"watch_id": 99})  # it is taken when the others are sent
        wait_until(self.stream.requests.empty, 60, "the requests to be sent")
        self.assertTrue(self.stream.next().created)
        got: list[tuple[str, int]] = []
        while len(got) <= count:
            response = self.stream.next()
            kind = "marker" if response.created else "progress"
            got += ([("event", event.kv.mod_revision) for event in response.events]
                    or [(kind, response.header.revision)])
        kinds = [kind for kind, _ in got]
        self.assertIn("event", kinds[kinds.index("marker"):], "the watch had caught up already")
        return [each for each in got if each[0] != "marker"]

    def test_progress_follows_the_events_of_a_watch_that_is_catching_up(self) -> None:
        revisions = self.progress_ask_while_behind(b"behind")
        self.stream.send(progress_request={})
        wanted = [("event", each) for each in revisions] + [("progress", revisions[-1])] * 2
        # A marker that began now would keep the progress back by itself, as in the next test.
        self.assertEqual(self.responses_after_a_marker(len(wanted), start_revision=revisions[0]),
                         wanted)

    def progress_follows_a_later_watch(self, resumed: bool) -> None:
        """The watches with a filter catch up last. They send nothing, so the stream is not
        congested meanwhile, and drax-etcd keeps asking how far they are."""
        for _ in range(36):
            self.stream.create(key=b"filtered", filters=["NOPUT"])
        revisions = self.progress_ask_while_behind(b"late")
        last = max(self.etcd.put(b"filtered", bytes(150000)) for _ in range(4 * BEHIND_EVENTS))
        start = last + 1 if resumed else 0
        self.assertEqual(self.responses_after_a_marker(len(revisions) + 1, start_revision=start),
                         [("event", each) for each in revisions] + [("progress", last)])

    def test_progress_is_not_below_the_start_of_a_later_watch(self) -> None:
        self.progress_follows_a_later_watch(resumed=False)

    def test_progress_is_not_below_the_start_of_a_resumed_watch(self) -> None:
        self.progress_follows_a_later_watch(resumed=True)

    def test_progress_is_not_below_a_notification(self) -> None:
        """An idle watch is told its progress while those with a filter are catching up."""
        node = self.etcd_node("notifying", flags=["--etcd-progress-interval", "100ms"])
        etcd = GrpcClient(self, node)
        stream = etcd.stream()
        start = min(etcd.put(b"filtered", bytes(150000)) for _ in range(BEHIND_EVENTS))
        idle = stream.create(key=b"idle", progress_notify=True).watch_id
        for _ in range(30):
            stream.send(create_request={"key": b"filtered", "filters": ["NOPUT"],
                                        "start_revision": start})
        stream.send(progress_request={})
        for _ in range(4 * BEHIND_EVENTS):
            etcd.put(b"filtered", bytes(150000))
        told = 0
        while (response := stream.next()).watch_id != -1:
            if response.watch_id == idle:
                told = response.header.revision
        self.assertGreaterEqual(response.header.revision, told)

    def test_a_current_watch_outlives_a_compaction_and_a_crash_of_storage(self) -> None:
        node = self.etcd_node("crashing", env=PROCESSES)
        etcd = GrpcClient(self, node)
        stream = etcd.stream()
        stream.create(key=b"quiet")
        floor = max(etcd.put(b"busy") for _ in range(2))
        self.assertEqual(stream.until_progress(), [])
        etcd.call("Compact", revision=floor)
        node.kill("storage")
        wait_until(lambda: not etcd.start("Put", key=b"quiet").exception(), 60, "a write")
        self.assertEqual(stream.events(1)[0].kv.mod_revision, floor + 1)

    def test_a_slow_reader_costs_little_memory_and_misses_nothing(self) -> None:
        watchers, value = 100, bytes(150000)  # 150 MB, if it were all buffered
        for _ in range(watchers):
            self.stream.create(key=b"slow")
        other = GrpcClient(self, self.server)
        prompt = other.stream()
        prompt.create(key=b"slow")
        # The watches have passed these revisions, so they do not need them to continue.
        other.call("Compact", revision=max(other.put(b"elsewhere") for _ in range(2)))
        before = pid_rss(self.server.etcd_pid())
        revisions = []
        for _ in range(10):
            revisions.append(other.put(b"slow", value))
            self.assertEqual(prompt.events(1)[0].kv.mod_revision, revisions[-1])
        self.assertLess(pid_rss(self.server.etcd_pid()) - before, 80 << 20)
        self.assertLess(self.server.status()["vitals"]["etcd"]["buffered_bytes"], 8 << 20)
        seen: dict[int, list[int]] = defaultdict(list)
        for response in self.stream.until_progress():
            self.assertTrue(response.events, response)
            seen[response.watch_id] += [event.kv.mod_revision for event in response.events]
        self.assertEqual(seen, {watch_id: revisions for watch_id in range(watchers)})
