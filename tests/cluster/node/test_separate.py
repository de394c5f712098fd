"""Actors that run as separate services tell the truth about each other."""

import os
import select

from harness import ACTORS, PATIENCE_S, DraxTestCase, Process, cli_run, put_until_done, wait_until
from separate import SeparateNode


class Separate(DraxTestCase):
    def three(self) -> list[SeparateNode]:
        nodes = [self.own(SeparateNode(name)) for name in "abc"]
        for node in nodes:
            node.peers = [each.addr for each in nodes]
        return nodes

    def problem_wait(self, node: SeparateNode, text: str) -> None:
        wait_until(lambda: text in (node.status()["problem"] or ""), PATIENCE_S, text, 0.2)
        self.assertTrue(wait_until(lambda: node.log_has(f"gateway: {text}"), PATIENCE_S, "the log"))

    def test_a_node_names_the_actor_that_is_missing(self) -> None:
        nodes = [node.start() for node in self.three()]
        # It has neither a leader nor a state, so its actors answer no probe, although they live.
        waiting = self.own(SeparateNode("waiting", flags=["--existing", "on"])).start()
        for node in nodes:
            put_until_done(node, "k", "v", PATIENCE_S)
        leader, *_ = wait_until(
            lambda: [node for node in nodes if node.status()["role"] == "leader"], PATIENCE_S
        )

        leader.actor_end("raft")
        self.problem_wait(leader, "the raft actor does not respond")
        status = leader.status()
        self.assertEqual((status["role"], status["leader"]), ("follower", None))
        put_until_done(next(node for node in nodes if node is not leader), "k", "w", PATIENCE_S)
        code, out, _ = cli_run("doctor", endpoints=leader.addr)
        about = [line for line in out.decode().splitlines() if leader.addr in line]
        self.assertEqual((code, len(about)), (1, 1), out)
        self.assertIn("the raft actor does not respond", about[0])
        leader.actor_start("raft")
        wait_until(lambda: leader.log_has("actors respond again"), PATIENCE_S, "the all-clear")
        self.assertIsNone(leader.status()["problem"])

        leader.actor_end("storage")
        self.problem_wait(leader, "the storage actor does not respond")
        _, out, _ = cli_run("doctor", endpoints=leader.addr)
        self.assertIn(b"the storage actor does not respond", out)
        self.assertIsNone(waiting.status()["problem"])
        for node in {waiting, *nodes} - {leader}:
            self.assertNotRegex("\n".join(node.log), "gateway: .* not respond", node.name)

    def test_a_node_without_its_ids_is_not_taken_for_an_empty_one(self) -> None:
        node, other, third = nodes = [node.start() for node in self.three()]
        for each in nodes:
            put_until_done(each, "k", "v", PATIENCE_S)
        # Raft gets the ids from storage, so a new raft actor has none.
        node.actor_end("storage")
        node.actor_end("raft")
        node.actor_start("raft")
        self.problem_wait(node, "the storage actor does not respond")
        self.assertEqual((node.status()["cluster"], node.status()["node"]), (0, 0))

        for asked in node, other:
            _, out, _ = cli_run("doctor", endpoints=asked.addr)
            self.assertIn(f"{node.addr}: the storage actor does not respond", out.decode())
            self.assertNotRegex(out.decode(), "has not joined|has lost its data")
        code, _, err = cli_run("backup", self.directory(), endpoints=node.addr)
        self.assertEqual(code, 69, err)
        self.assertIn("the storage actor does not respond", err)
        third.actor_end("gateway")
        self.assertIn(f": {third.addr}: ", cli_run("doctor", endpoints=node.addr)[1].decode())

    def test_each_starts_when_the_one_before_is_ready(self) -> None:
        nodes = self.three()
        for actor in ACTORS:
            pipes = [os.pipe() for _ in nodes]
            for node, (read, write) in zip(nodes, pipes):
                self.addCleanup(os.close, read)
                flags = [f"--ready-fd={write}", "--log-level=error"]
                node.actor_start(actor, *flags, pass_fds=[write])
                os.close(write)
            for read, _ in pipes:
                self.assertTrue(select.select([read], [], [], PATIENCE_S)[0], actor)
                self.assertEqual(os.read(read, 2), b"\n")
        for node in nodes:
            self.assertIsNotNone(node.status()["leader"])
            node.parts["gateway"].line_wait(node.is_ready_line, PATIENCE_S)
            self.assertEqual(sum("ready addr=" in line for line in node.log), 1)

    def test_set_aside_refuses_while_any_actor_runs(self) -> None:
        nodes = {actor: self.own(SeparateNode(actor)).start() for actor in ACTORS}

        def set_aside(node: SeparateNode) -> Process:
            command = Process([node.draxd, "set-aside", "--home", node.home], node.env, node.log)
            self.addCleanup(command.close)
            return command

        for running, node in nodes.items():
            put_until_done(node, "k", "v", PATIENCE_S)
            for actor in set(ACTORS) - {running}:
                node.actor_end(actor)
        commands = [set_aside(node) for node in nodes.values()]
        self.assertEqual([command.wait(PATIENCE_S) for command in commands], [69] * 3)
        for running, node in nodes.items():
            self.assertIn("identity", os.listdir(node.home))
            node.actor_end(running)
            self.assertEqual(set_aside(node).wait(PATIENCE_S), 0)
