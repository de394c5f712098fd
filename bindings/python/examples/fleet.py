"""One instance of a fleet, with settings, a counter, and a job. See docs/FLEETS.md."""

import contextlib
import http.server
import logging
import os
import socket
import threading

import drax


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self) -> tuple[int, str]:
        match self.command, self.path[1:] or "greeting":
            case "GET", "readyz":
                return 200, "ok"
            case "GET", "greeting" | "color" | "visits" | "job" as key:
                return 200, (db.get(key) or b"").decode()
            case "PUT", "greeting" | "color" as setting:
                db.put(setting, self.rfile.read(int(self.headers.get("Content-Length", 0))))
                return 200, "saved"
            case "POST", "visits":
                return 200, str(db.incr("visits"))
        return 404, "not found"

    def serve(self) -> None:
        try:
            code, text = self.answer()
        except drax.Error as error:
            code, text = 503, str(error)
        self.send_response(code)
        self.end_headers()
        self.wfile.write(f"{text}\n".encode())

    do_GET = do_PUT = do_POST = serve


def job() -> None:
    """Runs once a second in the instance that has the lock. The others wait for that lock."""
    while True:
        with contextlib.suppress(drax.LockLost, drax.Unavailable, drax.Timeout):
            with db.lock("job.lock", ttl=5) as lock:
                while not lock.wait_lost(timeout=1):
                    db.put("job", f"{socket.gethostname()} has lock {lock.token}", fence=lock)


logging.basicConfig(level=logging.INFO)  # shows the node's log
existing = os.environ.get("FLEET_EXISTS", "") not in ("", "0")
with drax.open("data", peer="app:2380", voters=3, key="drax.key", existing=existing) as db:
    server = http.server.ThreadingHTTPServer(("", 8080), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    job()
