"""Moves kube-apiserver from kubeadm's etcd to Drax and back, with the commands of AS-ETCD.md and
KUBERNETES.md. After every step, a client without credentials must get no key on any port."""

import http.client
import json
import signal
import ssl
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from typing import Any

import network
from apiserver import EVENTS, MAPS, SECRETS, ApiServerTestCase
from harness import Process
from kubeadm_machines import COUNT, PKI, Machine
from manual import page_blocks
from programs import PATIENCE_S, stop

OBJECTS = {MAPS: 8000, SECRETS: 1000, EVENTS: 1000}
WRITERS = 8
KEY, VALUE = "private", "not-for-strangers"
# curl notices the refusal in the handshake, or when it first sends or receives.
REFUSED_BY_TLS = r"^curl: \((16|35|55|56)\)"
LEASED_GET = "etcdctl get /registry/events/default/o1 -w json"
AUTH_ENABLE = """
for name in root kube-etcd-healthcheck-client; do
    etcdctl user add $name --no-password
    etcdctl user grant-role $name root
done
etcdctl role add kubernetes
etcdctl role grant-permission kubernetes readwrite /registry --prefix
etcdctl role grant-permission kubernetes readwrite compact_rev_key
etcdctl user add kube-apiserver-etcd-client --no-password
etcdctl user grant-role kube-apiserver-etcd-client kubernetes
etcdctl auth enable
"""


class RoundTrip(ApiServerTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        network.enter()

    def drax_start(self) -> Any:
        """The manual's steps start the nodes."""
        return SimpleNamespace(nodes=[])

    def setUp(self) -> None:
        super().setUp()
        hosts = network.Network(COUNT)
        self.addCleanup(hosts.close)
        self.machines = [Machine(self, hosts, number) for number in range(COUNT)]
        self.m1 = self.machines[0]
        for machine in self.machines:
            machine.etcd_install(self.m1)
        self.urls = [f"https://{machine.host}:2379" for machine in self.machines]
        self.members: list[Process] = []  # of the store that is running
        self.logins = False

    def objects_create(self, share: int) -> None:
        """Creates one writer's share of the objects, over one connection."""
        _, _, _, headers, certificate = self.request_of("")
        connection = http.client.HTTPSConnection(
            "127.0.0.1", self.port, timeout=PATIENCE_S,
            context=ssl.create_default_context(cafile=certificate))
        for path, count in OBJECTS.items():
            for number in range(share, count, WRITERS):
                text = f"{number} " * (number % 300)
                fields: dict[str, Any] = {
                    MAPS: {"data": {"text": text}},
                    SECRETS: {"stringData": {"text": text}},
                    EVENTS: {"message": text, "involvedObject": {"namespace": "default"}}}
                metadata = {"name": f"o{number}", "labels": {"moved": "yes"}}
                body = {"metadata": metadata, **fields[path]}
                connection.request("POST", path, json.dumps(body),
                                   {"Content-Type": "application/json", **headers})
                response = connection.getresponse()
                self.assertEqual(response.status, 201, response.read())
        connection.close()

    def objects_list(self) -> list[Any]:
        """The test's objects, each with its resourceVersion. The server may add its own events."""
        items = []
        for path in OBJECTS:
            token: str | None = ""
            while token is not None:
                page = self.api(f"{path}?labelSelector=moved&limit=500&continue={token}").json()
                items += page["items"]
                token = page["metadata"].get("continue")
        return items

    def same_check(self, objects: list[Any], mark: str) -> list[Any]:
        """Checks that nothing has changed, and that the server works. Returns the new objects."""
        self.assertTrue(self.objects_list() == objects, "the objects or their versions differ")
        version = self.api(f"{MAPS}?limit=1").json()["metadata"]["resourceVersion"]
        changed = {**objects[0], "data": {"text": mark}}
        path = f"{MAPS}/{changed['metadata']['name']}"
        self.assertTrue(self.api(path, "PUT", changed).ok)
        self.assertEqual(self.api(path, "PUT", changed).status, 409)
        watch = f"{MAPS}?watch=1&timeoutSeconds=2&resourceVersion={version}"
        self.eventually("the change is watched", lambda: mark in self.api(watch).text)
        return self.objects_list()

    def closed_check(self) -> None:
        with ThreadPoolExecutor(COUNT) as pool:
            for leaks in pool.map(lambda machine: machine.leaks(KEY, VALUE), self.machines):
                self.assertEqual(leaks, set())
        for machine in self.machines[:len(self.members)]:
            said = machine.attempt("curl", "-sS", "--stderr", "-", "--cacert",
                                   machine.variables["ETCDCTL_CACERT"],
                                   f"https://{machine.host}:2379/version")
            self.assertRegex(said, REFUSED_BY_TLS)

    def step(self, commands: str) -> str:
        printed = self.m1.run(commands)
        self.closed_check()
        return printed

    def logins_check(self) -> None:
        """etcd's peer certificate is from the same CA, and has no user."""
        printed = self.m1.run(f"ETCDCTL_CERT={PKI}/etcd/peer.crt ETCDCTL_KEY={PKI}/etcd/peer.key "
                              f"etcdctl get {KEY} || true")
        self.assertIn("permission denied" if self.logins else VALUE, printed)

    def compaction_check(self) -> None:
        revision = json.loads(self.m1.run("etcdctl put mark 1 -w json"))["header"]["revision"]
        self.eventually("kube-apiserver compacts", lambda: "has been compacted" in self.m1.run(
            f"etcdctl get mark --rev {revision} || true"))

    def apiserver_start(self, *flags: str, settings: str = "") -> None:
        """It gets the certificates that kubeadm names in its static Pod."""
        self.m1.kubeadm("init phase control-plane apiserver", settings)
        files = [self.m1.moved(flag) for flag in self.m1.pod_flags("kube-apiserver")
                 if flag.startswith("--etcd-") and PKI in flag]
        self.server_start(*files, *flags)

    def etcd_start(self, *flags: str) -> None:
        self.members = [machine.etcd_start(*flags) for machine in self.machines]
        for probe in ("livez", "readyz"):
            url = f"http://127.0.0.1:2381/{probe}"
            self.eventually(f"etcd passes /{probe}", lambda: all(
                machine.attempt("curl", "-fsm5", url).strip() == "ok" for machine in self.machines))

    def members_stop(self) -> None:
        while self.members:
            stop(self.members.pop())

    def machines_prepare(self) -> None:
        self.m1.run(f"mkdir -m 700 cluster; cp {PKI}/etcd/ca.{{crt,key}} cluster")
        for machine in self.machines:
            for end in ("crt", "key"):
                machine.run(f"cp {PKI}/etcd/server.{end} cluster/server-{machine.host}.{end}")
        self.step(*page_blocks("### Prepare the machines", "AS-ETCD.md"))
        self.step("etcdctl snapshot save etcd.db; drax-cli snapshot check etcd.db")

    def drax_move(self) -> None:
        (restore,) = page_blocks("### Move the data", "AS-ETCD.md")
        compact_grant, _, _ = page_blocks("### Move to an external etcd", "KUBERNETES.md")
        stop(self.server)
        self.step(restore)
        self.members_stop()
        for machine in self.machines:
            self.members.append(machine.drax_start())
            self.members[-1].line_wait(lambda line: "ready addr=" in line, PATIENCE_S)
            self.closed_check()
            if self.logins and machine is self.m1:
                self.step(compact_grant)
        self.eventually("three voters",
                        lambda: self.m1.run("drax-cli member list").count("voter") == COUNT)

    def certificates_renew(self) -> None:
        _, external, renew = page_blocks("### Move to an external etcd", "KUBERNETES.md")
        self.assertIn("apiserver-etcd-client", self.m1.kubeadm("certs check-expiration"))
        self.assertNotIn("etcd-client", self.m1.kubeadm("certs check-expiration", external))
        self.step(renew)
        self.m1.run("drax-cli cert new cluster --renew; for host in m1 m2 m3; do drax-cli bundle "
                    "pack cluster $host | ssh $host drax-cli bundle install - --service none; done")
        for member in self.members:
            member.signal(signal.SIGHUP)
            member.line_wait(lambda line: "TLS certificates reloaded" in line, PATIENCE_S)
        stop(self.server)
        self.apiserver_start("--etcd-compaction-interval=1s", settings=external)

    def etcd_move(self) -> None:
        (admin_grant,) = page_blocks("### Before you go back", "KUBERNETES.md")
        save, _ = page_blocks("## Go back to etcd", "AS-ETCD.md")
        (restore,) = page_blocks("### From Drax's own service", "AS-ETCD.md")
        admin_grant, save = (f"DATA=/var/lib/drax\n{step}" for step in (admin_grant, save))
        for machine in self.machines:
            machine.kubeadm("certs renew all")
        if self.logins:
            self.m1.run("drax-cli user remove root")  # a cluster that began in Drax has none
            self.step(admin_grant)
        stop(self.server)
        warnings = self.step(save)
        self.assertNotIn("compact", warnings)
        self.assertEqual("etcd needs the user 'root'" in warnings, self.logins)
        self.members_stop()
        for machine in self.machines:
            machine.run(restore)
        self.etcd_start("--data-dir=/var/lib/etcd/restored")
        self.closed_check()

    def there_and_back(self) -> None:
        self.etcd_start()
        self.step(f"etcdctl put {KEY} {VALUE}\n{AUTH_ENABLE if self.logins else ''}")
        self.apiserver_start()
        with ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(self.objects_create, range(WRITERS)))
        objects = self.objects_list()
        self.assertEqual(len(objects), sum(OBJECTS.values()))
        leased = json.loads(self.m1.run(LEASED_GET))["kvs"]
        self.assertIn("lease", leased[0])

        self.machines_prepare()
        self.drax_move()
        self.logins_check()
        self.apiserver_start()
        objects = self.same_check(objects, "in-drax")
        self.certificates_renew()
        self.compaction_check()

        self.etcd_move()
        self.logins_check()
        self.apiserver_start()
        self.same_check(objects, "in-etcd")
        self.assertEqual(json.loads(self.m1.run(LEASED_GET))["kvs"], leased)
        self.m1.run("etcdctl put brief 1 --lease $(etcdctl lease grant 5 | cut -d' ' -f2)")
        stop(self.server)
        self.apiserver_start("--etcd-compaction-interval=1s")
        self.compaction_check()
        self.eventually("the lease expires", lambda: not self.m1.run("etcdctl get brief"))

    def test_with_certificates_only(self) -> None:
        self.there_and_back()

    def test_with_authentication(self) -> None:
        self.logins = True
        self.there_and_back()

    def test_an_open_port_would_be_noticed(self) -> None:
        plain, tls = self.machines[:2]
        flags = ("--home=/var/lib/drax", "--etcd=127.0.0.1:2379", "--http=127.0.0.1:2382")
        plain.drax_start(*flags)
        tls.drax_start(*flags, f"--etcd-cert={PKI}/etcd/server.crt",
                       f"--etcd-key={PKI}/etcd/server.key")
        for machine, url in (plain, "http://127.0.0.1:2379"), (tls, "https://127.0.0.1:2379"):
            machine.run(f"drax-cli --endpoints 127.0.0.1:2380 --timeout 1m put {KEY} {VALUE}")
            ways = {"native 127.0.0.1:2380", "web 127.0.0.1:2382", f"JSON {url}", f"gRPC {url}"}
            self.eventually("all ways are found", lambda: machine.leaks(KEY, VALUE) >= ways)
