"""etcd clients and native clients use the same keys while each kind of fault happens once.

test_etcd_mixed.py is the long form, in which faults overlap. DRAX_TEST_SEED sets the choices."""

import contextlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc

import disk
import network
from etcd_arena import EtcdArena
from etcd_clients import NO_LEADER, EtcdWorker, stream_open
from etcd_load import EtcdLoadTestCase
from faults import Blackout, Fault, Freeze, Isolation, Kill, Partition, Pause, Power
from grpc_client import HAS_LEADER, Stream, error_of
from harness import KINDS, wait_until
from workload import WORKERS

WRITES_BETWEEN = 12
LASTS_S = (0.3, 1)


def setUpModule() -> None:
    network.enter()
    disk.enter()


class EtcdFaults(EtcdLoadTestCase):
    def setUp(self) -> None:
        self.arena = EtcdArena(3, network=True, disks=disk.IMAGE_BYTES)
        self.addCleanup(self.arena.close)  # after the clients have ended
        super().setUp()
        self.nodes += self.arena.nodes
        self.arena.start()

    def test_each_fault_once(self) -> None:
        self.load_start(self.arena.nodes)
        faults = [self.fault(Kill, kind=kind) for kind in KINDS]
        faults += [self.fault(Pause, kind="gateway")]
        faults += [self.fault(each) for each in (Freeze, Partition, Blackout)]
        faults += [self.fault(Power, node=self.random.choice(self.arena.nodes))]
        self.random.shuffle(faults)
        for fault in faults:
            self.recovery_wait()
            with fault:
                if isinstance(fault, (Pause, Freeze, Partition)):
                    self.record.ending.wait(self.random.uniform(*LASTS_S))

        self.recovery_wait()
        self.response_lose()
        self.recovery_wait()
        self.hasleader_check(self.fault(Isolation, node=self.arena.cluster.leader()), NO_LEADER)
        # This node still hears the leader but applies nothing, so it steps aside. With threads, the
        # pause stops the gateway too, and the supervisor ends their process.
        follower = self.arena.cluster.followers()[0]
        actors = follower.actors()
        threads = actors["storage"] == actors["gateway"]
        self.hasleader_check(self.fault(Pause, node=follower, kind="storage"),
                             "Socket closed" if threads else "etcdserver: server stopped")
        self.load_end()

    def fault(self, fault_type: type[Fault], **target: Any) -> Fault:
        return fault_type(self.arena, lambda: self.watcher.leader, self.random, **target)

    def recovery_wait(self) -> None:
        wait_until(self.whole, 60, "all processes are back", 0.1)
        self.progress_wait(WRITES_BETWEEN)

    def response_lose(self) -> None:
        """The other nodes commit a follower's write, but its gateway dies before it can respond.
        The write must not be applied again."""
        follower = self.arena.cluster.followers()[0]
        worker = EtcdWorker(WORKERS, [follower], self.record, 0)
        with contextlib.closing(worker), ThreadPoolExecutor() as pool:
            worker.write_all()  # connects
            with self.fault(Pause, node=follower, kind="storage"):
                write = pool.submit(worker.write_all)
                self.record.ending.wait(LASTS_S[0])
                follower.kill("gateway")
            write.result()

    def hasleader_check(self, fault: Fault, error: str) -> None:
        with self.hasleader_stream(fault.node) as stream, fault:
            self.assertEqual(error_of(stream.next), f"UNAVAILABLE {error}")
        with self.hasleader_stream(fault.node):
            pass  # the node accepts such streams again

    @contextlib.contextmanager
    def hasleader_stream(self, node: Any) -> Iterator[Stream]:
        """A stream with a watch of a key that nobody writes."""
        def created() -> Stream | None:
            stream = streams.enter_context(stream_open(node, HAS_LEADER, 60))
            with contextlib.suppress(grpc.RpcError):
                stream.create(key=b"quiet")
                return stream
            return None

        with contextlib.ExitStack() as streams:
            yield wait_until(created, 60, f"{node.name} accepts a hasleader stream", 0.1)
