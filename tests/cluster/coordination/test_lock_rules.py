"""The rules of locks that need real connections and files: silent waiters, and saved snapshots."""

import json
import os
import time

from harness import DraxTestCase, cli_run

UNCONFIRMED_S = 6.1  # with a ttl_ms of 100


class Rules(DraxTestCase):
    def test_a_silent_waiter_is_passed_over_and_can_ask_again(self) -> None:
        node = self.node()
        holder, silent = self.client(node), self.client(node)
        beating = self.client(node, HEARTBEAT_IVL=100, HEARTBEAT_TIMEOUT=0)
        token = holder.call("lock", "k", ttl_ms=600_000)["token"]
        options = {"ttl_ms": 100, "heartbeat_ms": 100, "client": "silent", "seq": 1}
        first = silent.send("lock", "k", options)
        silent.call("put", "behind the first", "")
        second = beating.send("lock", "k", {"ttl_ms": 60_000, "heartbeat_ms": 1000})
        beating.call("put", "behind the second", "")
        time.sleep(UNCONFIRMED_S + 1)
        holder.call("unlock", "k", token)
        self.fails("TIMEOUT", silent.answer, first)
        again = silent.send("lock", "k", options)
        beating.call("unlock", "k", beating.answer(second)["token"])
        self.assertGreater(silent.answer(again)["token"], token)

    def test_a_retry_of_a_refusal_gets_its_advice_again(self) -> None:
        node = self.node()
        node.call("put", "plain", "data")
        node.call("put", "session", "data", ttl_ms=600_000)
        for seq, (key, said) in enumerate([("plain", "overwrite"), ("session", "TTL")] * 2):
            error = self.fails("KEY_EXISTS", node.call, "lock", key, ttl_ms=1000, value="me",
                               client="c", seq=1 + seq % 2)
            self.assertIn(said, error.text)
            self.assertIn("another key", error.text)

    def test_snapshots_know_locked_data(self) -> None:
        node, folder = self.node(), self.directory()
        node.call("put", "data", "kept")
        for key in "data", "own":
            node.call("lock", key, ttl_ms=600_000, host="there")
        saved, for_etcd = os.path.join(folder, "saved"), os.path.join(folder, "for-etcd")
        for words in [saved], [for_etcd, "--for-etcd"]:
            code, _, err = cli_run("snapshot", "save", *words, endpoints=node.addr)
            self.assertEqual(code, 0, err)
            code, out, err = cli_run("export", "--from-snapshot", words[0])
            self.assertEqual(code, 0, err)
            self.assertEqual([json.loads(line) for line in out.splitlines()],
                             [{"key": "data", "value": "kept"}])
        copy = self.node("copy", start=False)
        self.assertEqual(cli_run("snapshot", "restore", saved, copy.home, copy.addr)[0], 0)
        copy.start()
        (lock,) = copy.call("lock_list", "own", False)["locks"]
        self.assertEqual(lock["holder"]["host"], "there")
