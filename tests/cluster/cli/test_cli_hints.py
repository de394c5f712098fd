"""A directory that is given in the place of a key gets a hint."""

from harness import EmptyServerTestCase, Node, cli_run


class Directory(EmptyServerTestCase):
    server: Node

    def test_watch_and_history_name_the_flag_and_keep_their_meaning(self) -> None:
        self.c.call("put", "app/k", "v")
        for words, flag, status in (["watch", "--once"], "--prefix", 0), (["history"], "--tree", 1):
            code, out, err = cli_run(*words, "app/", endpoints=self.server.addr)
            self.assertEqual((code, b"app/k" in out), (status, False))
            self.assertIn(f"use {flag} for all keys in this directory", err)
            for meant in ["app/", flag], ["app/k"]:
                code, out, err = cli_run(*words, *meant, endpoints=self.server.addr)
                self.assertEqual((code, b"app/k" in out, err), (0, True, ""))
