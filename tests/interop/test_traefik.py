"""Traefik reads its routes from Drax and follows their changes, which a native client makes."""

from harness import ports_find
from programs import ProgramTestCase, fetch


class Traefik(ProgramTestCase):
    def route_add(self, name: str, **options: int) -> None:
        """Adds a route to Traefik's own ping service."""
        for field, value in (("rule", f"Path(`/{name}`)"), ("service", "ping@internal")):
            self.drax.leader().call("put", f"traefik/http/routers/{name}/{field}", value, **options)

    def status_wait(self, name: str, status: int) -> None:
        self.eventually(f"/{name} has the status {status}",
                        lambda: fetch(f"http://{self.addr}/{name}").status == status)

    def test_routes_follow_the_keys(self) -> None:
        self.addr = f"127.0.0.1:{ports_find(1)[0]}"
        self.route_add("first")
        self.start("traefik", "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false",
                   f"--entryPoints.web.address={self.addr}", "--ping.manualRouting=true",
                   "--ping.entryPoint=web", "--providers.providersThrottleDuration=100ms",
                   f"--providers.etcd.endpoints={','.join(self.addrs)}")
        self.status_wait("first", 200)
        self.status_wait("leased", 404)

        lease = self.drax.leader().call("lease_grant", 600_000)["lease"]
        self.route_add("leased", lease=lease)
        self.status_wait("leased", 200)
        self.drax_leader_kill()
        self.drax.leader().call("lease_revoke", lease)
        self.status_wait("leased", 404)
        self.status_wait("first", 200)
