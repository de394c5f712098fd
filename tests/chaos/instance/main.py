"""An application that embeds a node, as an instance of a fleet. main.go is the same in Go.

    main.py SOCKET SETTING=VALUE...

It makes calls for the clients of the Unix socket SOCKET. A request is a line with a JSON list of
strings, and its response is a line with a JSON object, which has "error" if the call has failed.
A connection can hold one lock.

Like the program in the README, it has no SIGTERM handler, and its probe does not ask the node.
"""

import contextlib
import json
import logging
import re
import socketserver
import sys
import time
from typing import Any

import drax

CALL_S = 2
LOCK_TTL_S = 3


class Connection(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # the client has given up
            for line in self.rfile:
                method, *params = json.loads(line)
                try:
                    result = getattr(self, f"call_{method}")(*params) or {}
                except drax.Error as error:
                    code = re.sub(r"\B(?=[A-Z])", "_", type(error).__name__).upper()
                    result = {"error": code, "detail": str(error)}
                self.wfile.write(json.dumps(result).encode() + b"\n")

    def call_ready(self) -> None:
        pass

    def call_get(self, key: str) -> dict[str, Any]:
        pair = db.pair(key)
        return {"value": pair.value.decode(), "index": pair.index}

    def call_put(self, key: str, value: str) -> dict[str, Any]:
        return {"index": db.put(key, value)}

    def call_atomic_put(self, key: str, value: str, index: str) -> dict[str, Any]:
        return {"index": db.put(key, value, if_index=int(index))}

    def call_delete(self, key: str) -> None:
        db.delete(key)

    def call_lock(self, key: str) -> dict[str, Any]:
        self.lock = db.lock(key, ttl=LOCK_TTL_S)
        if not self.lock.acquire(timeout=CALL_S):
            raise drax.CannotLock("another client holds the lock")
        # It keeps its token after a loss, so that the cluster has to refuse the write.
        self.fence = self.lock.fence
        return {"token": self.fence.token}

    def call_fenced_put(self, key: str, value: str) -> dict[str, Any]:
        return {"index": db.put(key, value, fence=self.fence)}

    def call_unlock(self) -> None:
        self.lock.release()


class Server(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True
    request_queue_size = 128


logging.Formatter.converter = time.gmtime
logging.basicConfig(level=logging.INFO, format="%(asctime)s.%(msecs)03dZ %(message)s",
                    datefmt="%Y-%m-%dT%H:%M:%S")
settings: dict[str, Any] = dict(word.split("=", 1) for word in sys.argv[2:])
db = drax.open(timeout=CALL_S, **settings)
Server(sys.argv[1], Connection).serve_forever()
