"""npm's etcd3 client works with Drax. node_client.cjs has the checks."""

import os

from programs import ProgramTestCase


class NodeClient(ProgramTestCase):
    def test_etcd3(self) -> None:
        script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "node_client.cjs")
        self.assertIn("all checks passed", self.finish(self.start("node", script, *self.urls)))
