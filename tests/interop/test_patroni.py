"""Two Patronis elect a primary, replicate, switch over, and fail over when a lease expires."""

from postgres import PatroniTestCase
from programs import fetch


class Patroni(PatroniTestCase):
    def test_switchover_and_failover(self) -> None:
        self.member_start(0)
        self.role_wait(0, "primary")
        second = self.member_start(1)
        self.role_wait(1, "replica")
        self.sql_wait(0, "create table t as select 7", "SELECT 1")
        self.sql_wait(1, "table t", "7")
        patronictl = ["patronictl", "-c", "n0.yml"]
        self.finish(self.start(*patronictl, "edit-config", "--force", "-s",
                               "maximum_lag_on_failover=99999999"))

        def switched() -> bool:
            switchover = ["switchover", "--leader=n0", "--candidate=n1", "--force"]
            self.start(*patronictl, *switchover).wait(60)
            return fetch(f"http://127.0.0.1:{self.rest_ports[1]}/primary").ok
        self.eventually("the switchover", switched)
        self.role_wait(0, "replica")

        self.drax_leader_kill()
        self.sql_wait(1, "insert into t values (8)", "INSERT")
        self.sql_wait(0, "table t", "8")
        self.role_wait(1, "primary")

        second.close()
        self.postgres_stop(1)
        self.role_wait(0, "primary")
        self.sql_wait(0, "insert into t values (9)", "INSERT")
