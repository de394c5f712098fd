"""How public projects start and manage etcd, in our own words. The projects themselves do not run.

census_site.py replays a setup, and fills in the names in braces."""

from typing import NamedTuple


class Setup(NamedTuple):
    name: str
    members: int  # at first
    passed_as: str  # flags, variables or file
    settings: str  # the value - removes a setting, and a name in capitals is always a variable
    probes: str  # how the project sees that a member is up
    steps: str = "start"  # methods of Site, with their arguments
    open_ports: str = ""  # between the members; by default, all
    outcome: str = "works"  # or a pattern for the step that needs what Drax lacks, and the reason


def urls(scheme: str, clients: str = "{ip}", peers: str = "{ip}", peer_scheme: str = "") -> str:
    """The usual seven settings, on ports 2379 and 2380."""
    peer_scheme = peer_scheme or scheme
    client_urls = ",".join(f"{scheme}://{host}:2379" for host in clients.split())
    peer_urls = ",".join(f"{peer_scheme}://{host}:2380" for host in peers.split())
    return ("name={name} data-dir={dir} initial-cluster={cluster} "
            f"listen-client-urls={client_urls} advertise-client-urls={scheme}://{{ip}}:2379 "
            f"listen-peer-urls={peer_urls} "
            f"initial-advertise-peer-urls={peer_scheme}://{{ip}}:2380 ")


ANY, BOTH = "0.0.0.0", "127.0.0.1 {ip}"
NEW = "initial-cluster-state=new initial-cluster-token=census "
CERT = "cert-file={crt} key-file={key} trusted-ca-file={ca} "
PEER_CERT = "peer-cert-file={crt} peer-key-file={key} peer-trusted-ca-file={ca} "
MUTUAL = CERT + PEER_CERT + "client-cert-auth=true peer-client-cert-auth=true "
KUBEADM = urls("https", BOTH) + MUTUAL + (
    "listen-metrics-urls=http://127.0.0.1:2381 snapshot-count=10000 "
    "experimental-initial-corrupt-check=true experimental-watch-progress-notify-interval=5s ")
AEAD = ",".join(
    f"TLS_ECDHE_{signer}_WITH_{cipher}" for signer in ("ECDSA", "RSA")
    for cipher in ("AES_128_GCM_SHA256", "AES_256_GCM_SHA384", "CHACHA20_POLY1305_SHA256"))
# What the scripts of Bitnami's image export before they run etcd.
BITNAMI = ("data-dir={dir} log-level=info auto-tls=false client-cert-auth=false "
           "peer-auto-tls=false daemon-user=etcd ")
HEALTH = "etcdctl endpoint health"

SETUPS = [
    Setup("envtest", 1, "flags",
          "data-dir={dir} listen-peer-urls=http://127.0.0.1:{peer} "
          "listen-client-urls=http://127.0.0.1:{client} "
          "advertise-client-urls=http://127.0.0.1:{client} unsafe-no-fsync=true", "GET /health",
          "option --help; start"),
    Setup("kubernetes-integration", 1, "flags",
          "data-dir={dir} listen-client-urls=unix://{dir}/etcd.sock log-level=warn "
          "advertise-client-urls=http://127.0.0.111:0 listen-peer-urls=http://127.0.0.1:0 "
          "quota-backend-bytes=8589934592", HEALTH),
    Setup("kubeadm-one", 1, "flags", KUBEADM, "GET http://127.0.0.1:2381/readyz",
          "start; restart; restore one"),
    Setup("kubeadm-three", 1, "flags", KUBEADM, "GET http://127.0.0.1:2381/readyz",
          "start; add learner; add learner; restart; remove"),
    Setup("kind", 1, "flags", KUBEADM, "GET http://127.0.0.1:2381/livez", "start; restart"),
    Setup("kubespray", 3, "variables",
          urls("https", BOTH) + NEW + MUTUAL
          + "metrics=basic election-timeout=5000 heartbeat-interval=250 proxy=off "
          "auto-compaction-retention=8", "notify, etcdctl endpoint health --cluster",
          "option --version; start; add voter; remove; restore one"),
    Setup("kubeasz", 3, "flags",
          urls("https") + NEW + CERT + PEER_CERT
          + "listen-client-urls=https://{ip}:2379,http://127.0.0.1:2379 wal-dir= "
          "auto-compaction-retention=1 max-request-bytes=10485760 "
          "quota-backend-bytes=8589934592", "notify, POST http://127.0.0.1:2379/v3/lease/leases",
          "start; add voter; remove; restore all",
          outcome="restore: .*several members"),
    Setup("rke2", 1, "file",
          urls("https", BOTH, BOTH) + MUTUAL
          + "initial-cluster-state=new listen-client-http-urls=https://127.0.0.1:2382 "
          "listen-metrics-urls=http://127.0.0.1:2381 election-timeout=5000 "
          "heartbeat-interval=500 log-outputs=[stderr] logger=zap "
          "experimental-watch-progress-notify-interval=5000000000",
          "GET http://127.0.0.1:2381/health?serializable=true",
          "start; ctl defrag; finds both; add learner; reads member/snap/db",
          outcome="reads: .*member/snap/db"),
    Setup("the-hard-way", 1, "flags", urls("http").replace("{ip}", "127.0.0.1") + NEW,
          "notify, etcdctl member list"),
    Setup("karmada", 1, "flags",
          urls("https", ANY, ANY, "http") + CERT
          + "client-cert-auth=true initial-cluster-state=new "
          f"cipher-suites=TLS_RSA_WITH_AES_128_CBC_SHA,TLS_AES_128_GCM_SHA256,{AEAD}",
          "etcdctl get /registry --prefix --keys-only", "start; restart"),
    Setup("kamaji", 3, "flags",
          urls("https", ANY, ANY) + NEW + MUTUAL
          + "listen-metrics-urls=http://0.0.0.0:2381 auto-compaction-mode=periodic "
          "auto-compaction-retention=5m", "GET http://{ip}:2381/livez",
          "start; logins certificate; restart; restore all",
          outcome="restore: .*several members"),
    Setup("vcluster-one", 1, "flags",
          urls("https", ANY, ANY) + NEW + MUTUAL
          + "listen-metrics-urls=http://0.0.0.0:2381", "GET http://{ip}:2381/readyz",
          "start; restart"),
    Setup("patroni-compose", 3, "variables",
          urls("http", ANY, ANY) + NEW
          + "unsupported-arch=arm64", "POST /v3/cluster/member/list", "start; restart"),
    Setup("milvus", 1, "flags",
          "data-dir={dir} listen-client-urls=http://0.0.0.0:2379 "
          "advertise-client-urls=http://{ip}:2379 AUTO_COMPACTION_MODE=revision "
          "AUTO_COMPACTION_RETENTION=1000 QUOTA_BACKEND_BYTES=4294967296 "
          "SNAPSHOT_COUNT=50000", HEALTH, "start; restart"),
    Setup("apisix", 1, "variables",
          BITNAMI
          + "enable-v2=true listen-client-urls=http://0.0.0.0:2379 "
          "advertise-client-urls=http://{ip}:2379", "GET /version", "start; restart"),
    Setup("vitess", 1, "flags",
          "data-dir={dir}/etcd/ listen-client-urls=http://localhost:2379 "
          "advertise-client-urls=http://localhost:2379", HEALTH),
    Setup("cilium-clustermesh", 1, "flags",
          CERT
          + "name=mesh data-dir={dir} listen-client-urls=https://0.0.0.0:2379 "
          "client-cert-auth=true metrics=basic advertise-client-urls=https://127.0.0.1:2379 "
          "auto-compaction-retention=1 listen-metrics-urls=http://0.0.0.0:9963", HEALTH,
          "change listen-client-urls=http://localhost:2379 "
          "advertise-client-urls=http://localhost:2379 cert-file=- key-file=- "
          "trusted-ca-file=- client-cert-auth=-; start; logins certificate; change; restart"),
    Setup("calico", 1, "flags",
          "enable-v2=true listen-client-urls=http://0.0.0.0:2379,http://0.0.0.0:4001 "
          "advertise-client-urls=http://{ip}:2379,http://127.0.0.1:2379,http://{ip}:4001",
          "GET /v2/keys",
          outcome="start: timed out: .*/v2/keys"),
    Setup("testcontainers", 1, "flags",
          "name=default listen-client-urls=http://0.0.0.0:2379 "
          "advertise-client-urls=http://0.0.0.0:2379", HEALTH),
    Setup("bitnami-chart", 1, "variables",
          BITNAMI + urls("http", ANY, ANY)
          + "initial-cluster=-", HEALTH,
          "change root-password=secret listen-client-urls=http://127.0.0.1:2379; start; "
          "logins password; change; restart",
          outcome="start: .*ROOT_PASSWORD is not supported"),
    Setup("dynamo", 1, "variables",
          BITNAMI
          + "listen-client-urls=http://0.0.0.0:2379 "
          "advertise-client-urls=http://127.0.0.1:2379", "GET /metrics"),
    Setup("debian-unit", 1, "variables", "name={name} data-dir={dir}/default", "notify",
          "start; restart"),
    Setup("pifpaf", 1, "flags",
          "data-dir={dir} listen-peer-urls=http://localhost:2380 "
          "listen-client-urls=http://localhost:2379 "
          "advertise-client-urls=http://localhost:2379", "log ready to serve client requests"),
    Setup("etcd-procfile", 3, "flags",
          urls("http").replace("{ip}:", "127.0.0.1:{n}") + NEW
          + "enable-pprof=true logger=zap log-outputs=stderr", HEALTH, "start; add learner"),
    Setup("etcd-sample-file", 1, "file",
          urls("http").replace("{ip}", "localhost") + NEW
          + "name='default' data-dir= initial-cluster= wal-dir= discovery= "
          "quota-backend-bytes=0 cert-file= auto-tls=false peer-auto-tls=false "
          "force-new-cluster=false log-outputs=[stderr] auto-compaction-mode=periodic "
          "auto-compaction-retention='1' tls-min-version='TLS1.2' tls-max-version='TLS1.3' "
          f"cipher-suites=[{AEAD}]", HEALTH),
    Setup("etcd-docs-docker", 3, "flags", urls("http", ANY, ANY) + NEW, HEALTH,
          open_ports="2379-2380",
          outcome="start: timed out"),
    Setup("etcd-docs-statefulset", 3, "flags",
          urls("http", ANY, ANY) + NEW
          + "wal-dir={dir}/wal listen-metrics-urls=http://0.0.0.0:8080",
          "GET http://{ip}:8080/readyz", "start; restart"),
    Setup("etcd-operator", 1, "variables",
          urls("http", ANY, ANY)
          + "initial-cluster-state=new", "etcdctl endpoint status",
          "start; add learner; add learner; remove"),
]
