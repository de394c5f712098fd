"""Three kube-apiservers with TLS start at the same time on 1 GB of Secrets, while each Drax node
has 512 MiB. All become ready, no process of Drax ends, and another client's calls succeed.

DRAX_KUBERNETES_SECRETS sets the number of Secrets, which have 1 MB each. With the default of 1,000,
the kube-apiservers need about 19 GB of memory."""

import os
import random
import time
from typing import Any

from apiserver import SECRETS, ApiServerTestCase
from etcd_bystander import DIRECTORY, Bystander
from etcd_harness import EtcdCluster, b64
from harness import Process, log_tail, ports_find
from kube_apiserver import HEADERS, certificate, server_prepare
from meter import Meter, memory_limit
from programs import Response, fetch

COUNT = int(os.environ.get("DRAX_KUBERNETES_SECRETS", "1000"))
SECRET_BYTES = 1_000_000
SERVERS = 3
READY_S = 600
# Without a limit, Go lets each kube-apiserver grow beyond 8 GB.
GO_MEMORY = {"GOMEMLIMIT": "6GiB"}
SAMPLE_S = 0.2
ONLY_METADATA = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"


class Server:
    def __init__(self, test: ApiServerTestCase, flags: list[str]) -> None:
        self.folder, self.port = test.directory(), ports_find(1)[0]
        self.argv = [*server_prepare(self.folder, test.urls, self.port), *flags]

    def get(self, path: str, accept: str = "*/*") -> Response:
        return fetch(f"https://127.0.0.1:{self.port}{path}", headers={**HEADERS, "Accept": accept},
                     ca_file=certificate(self.folder))

    def cached_secrets(self) -> int:
        response = self.get(f"{SECRETS}?resourceVersion=0", ONLY_METADATA)
        return len(response.json()["items"]) if response.ok else -1


class KubernetesStart(ApiServerTestCase):
    def drax_start(self) -> Any:
        cluster = self.own(EtcdCluster(3, key=True, tls=True))
        memory_limit(self, cluster.nodes)
        return cluster.start()

    def secrets_create(self, flags: list[str]) -> None:
        self.server_start(*flags, "--watch-cache=false")
        for number in range(COUNT):
            data = {"v": b64(random.randbytes(SECRET_BYTES))}
            created = self.api(SECRETS, "POST", {"metadata": {"name": f"s{number}"}, "data": data})
            self.assertEqual(created.status, 201, created.text[:500])
        self.server.close()

    def ready_wait(self, waiting: dict[Server, Process], meter: Meter) -> None:
        while waiting and not meter.ended:
            time.sleep(SAMPLE_S)
            meter.sample()
            for server, process in list(waiting.items()):
                seconds = time.monotonic() - process.started
                if process.popen.poll() is not None or seconds > READY_S:
                    self.fail(f"a kube-apiserver is not ready:\n{log_tail(process.log, 20)}")
                if server.get("/readyz").ok and server.cached_secrets() == COUNT:
                    print(f"a kube-apiserver is ready after {seconds:.0f} s", flush=True)
                    del waiting[server]

    def test_three_servers_start_at_once(self) -> None:
        meter = Meter(self.drax.nodes)
        user = self.drax.user_add("kubernetes", write=["/registry", "compact_rev_key"],
                                  compact=True)
        flags = [f"--etcd-cafile={self.drax.secrets.ca}", f"--etcd-certfile={user.cert}",
                 f"--etcd-keyfile={user.key}"]
        self.secrets_create(flags)
        print(f"\n{COUNT} Secrets are stored", flush=True)

        servers = [Server(self, flags) for _ in range(SERVERS)]
        bystander = Bystander(self, self.drax.nodes, self.drax.user_add("other", write=[DIRECTORY]))
        started = {server: self.start(*server.argv, env=GO_MEMORY) for server in servers}
        self.ready_wait(started, meter)
        bystander.stop()
        meter.sample()
        print(*map(meter.peaks_text, meter.peaks), sep="\n")
        meter.check(self)
        bystander.check()
