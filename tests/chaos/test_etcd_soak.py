"""Calls, cancellations, TCP resets and exhausted file descriptors in the place of etcd, with TLS
and logins. It is meant for the address sanitizer.

A cluster of three and a single member take turns. In a round, all kinds of etcd_soak.py visit one
member at once. No process may end, and all results must be right. A visit may fail only in a round
in which the member runs out of descriptors, and only with a lost connection or UNAVAILABLE, or
because a snapshot cannot open its temporary file.

    DRAX_SOAK_SECONDS   how long to go on; each cluster gets each type of round at least once
    DRAX_TEST_SEED      repeats the choices of an earlier run, though not its timing
"""

import collections
import contextlib
import http.client
import itertools
import os
import random
import re
import resource
import select
import time
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from typing import Any

import grpc

from as_etcd import MembersTestCase
from etcd_bystander import Bystander
from etcd_harness import EtcdError, EtcdUser
from etcd_member import members_start
from etcd_soak import KINDS, LARGE, NAMES, PASSWORD, Kind, Visit, client_hello, connect
from grpc_client import GrpcClient, prefix
from harness import PATIENCE_S
from workload import SEED

SECONDS = float(os.environ.get("DRAX_SOAK_SECONDS", "30"))
SHORTAGE_S = 1
PUT_INTERVAL_S = 0.2


def lowest_free_descriptor(pid: int) -> int:
    used = set(os.listdir(f"/proc/{pid}/fd"))
    return next(number for number in itertools.count() if str(number) not in used)


def keeps_a_client_waiting(member: Any) -> bool:
    with connect(member) as probe, contextlib.suppress(ConnectionError):
        probe.sendall(client_hello())
        return not select.select([probe], [], [], SHORTAGE_S)[0]
    return False


def is_turned_away(error: Exception) -> bool:
    if isinstance(error, grpc.RpcError):
        no_file = re.search("cannot make the snapshot: .*Too many open files", error.details())
        return bool(no_file or error.code() == grpc.StatusCode.UNAVAILABLE)
    if isinstance(error, EtcdError):
        return error.status == http.HTTPStatus.SERVICE_UNAVAILABLE
    lost = isinstance(error, (OSError, http.client.IncompleteRead))
    return lost and not isinstance(error, TimeoutError)


class Soak(MembersTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.random = random.Random(SEED)
        self.root = EtcdUser(self.secrets, "root")
        self.stranger = EtcdUser(self.secrets, "stranger")
        self.counts: collections.Counter[str] = collections.Counter()
        self.clusters = [self.cluster_start(3), self.cluster_start(1)]
        for user in self.root, self.stranger:
            self.secrets.certificate(user.name)  # before several threads ask for it
        self.pids = {member: member.pid_of("gateway") for member in self.nodes}

    def cluster_start(self, count: int) -> tuple[list[Any], GrpcClient, Bystander]:
        flags = [f"--cert-file={self.secrets.server_cert}", f"--key-file={self.secrets.server_key}",
                 f"--trusted-ca-file={self.secrets.ca}", "--client-cert-auth"]
        env = {"DRAX_KEY": self.secrets.key_file} if count > 1 else {}
        members: list[Any] = self.several(count, tls=True, flags=flags, env=env)
        for member in members:
            member.secrets = self.secrets
        members_start(members)
        # These are other users, because a shortage may close any connection of the busiest one.
        cleaner, modest = EtcdUser(self.secrets, "cleaner"), EtcdUser(self.secrets, "modest")
        client = GrpcClient(self, members[0], cleaner)
        for user in self.root, cleaner, modest:
            client.call("UserAdd", name=user.name, password=PASSWORD)
            client.call("UserGrantRole", user=user.name, role="root")
        client.call("AuthEnable")
        for directory in LARGE, NAMES:
            directory.fill(client)
        return members, client, Bystander(self, members, modest, count - 1, PUT_INTERVAL_S)

    def descriptors_exhaust(self, member: Any) -> None:
        """Lowers the member's limit until a new client has been kept out for SHORTAGE_S."""
        pid = self.pids[member]
        limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        try:
            for _ in range(100):  # because connections and files that close free descriptors
                limit = lowest_free_descriptor(pid)
                resource.prlimit(pid, resource.RLIMIT_NOFILE, (limit, limits[1]))
                if keeps_a_client_waiting(member) and lowest_free_descriptor(pid) >= limit:
                    self.counts["shortages of descriptors"] += 1
                    return
            self.fail("the member always had a descriptor")
        finally:
            resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)

    def visit(self, kind: Kind, member: Any, number: int, shortage: bool) -> str:
        """Returns what to count."""
        visit = Visit(f"{SEED}-{number}-{kind.__name__}", member, self.root, self.stranger)
        try:
            kind(visit)
        except Exception as error:
            if not (shortage and is_turned_away(error)):
                raise
            return "visits that a shortage ended"
        finally:
            visit.close()
        return kind.__name__

    def round_run(self, member: Any, number: int, shortage: bool) -> None:
        with ThreadPoolExecutor(len(KINDS)) as pool:
            visits = [pool.submit(self.visit, kind, member, number, shortage)
                      for kind in self.random.sample(KINDS, len(KINDS))]
            if shortage:
                wait(visits, PATIENCE_S, FIRST_COMPLETED)
                self.descriptors_exhaust(member)
        self.counts.update(visit.result() for visit in visits)

    def test_no_process_ends_and_results_are_right(self) -> None:
        print(f"DRAX_TEST_SEED={SEED}", flush=True)
        deadline = time.monotonic() + SECONDS
        rounds = list(itertools.product([False, True, False], self.clusters))
        for number, (shortage, (members, client, bystander)) in enumerate(itertools.cycle(rounds)):
            if number >= len(rounds) and time.monotonic() > deadline:
                break
            self.round_run(self.random.choice(members), number, shortage)
            client.call("DeleteRange", **prefix(b"visits/"))
            if shortage:
                client.call("Compact", revision=bystander.revision())
        print(*(f"{count:6} {what}" for what, count in sorted(self.counts.items())), sep="\n")
        for _, _, bystander in self.clusters:
            bystander.stop()
            bystander.check()
        for member, pid in self.pids.items():
            self.assertEqual(set(member.actors().values()), {pid}, "a process ended")
            self.assertEqual(member.stop()[0], 0)  # the sanitizer looks for leaks now
