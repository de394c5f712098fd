"""A counter in a shared store, for web_counter.py.

The count is the list of the paths that were requested, so it shows any loss or repetition. If the
store ran a put twice, the second run would fail its condition, and the path would be added again.
"""

import atexit
import contextlib
import importlib
import os
import socketserver
import threading
from typing import Any
from unittest import mock

import drax

if os.environ["SERVER"] == "uvicorn":
    tasks_db = drax.aio.open(os.environ["STORE"], shared=True, timeout=100)
else:
    db = drax.open(os.environ["STORE"], shared=True, timeout=100)


def increment(pairs: list[drax.Pair], path: str) -> dict[str, Any]:
    before, index = (pairs[0].value, pairs[0].index) if pairs else (b"", 0)
    return {"key": "count", "value": before + path.encode(), "if_index": index}


def wsgi(request: dict[str, str], respond: Any) -> list[bytes]:
    while True:
        with contextlib.suppress(drax.KeyModified, drax.KeyExists):
            db.put(**increment(db.get_prefix("count"), request["PATH_INFO"]))
            break
    respond("204 Counted", [("worker", str(os.getpid()))])
    return []


async def asgi(request: dict[str, str], _receive: Any, send: Any) -> None:
    while True:
        with contextlib.suppress(drax.KeyModified, drax.KeyExists):
            await tasks_db.put(**increment(await tasks_db.get_prefix("count"), request["path"]))
            break
    headers = [(b"worker", b"%d" % os.getpid())]
    await send({"type": "http.response.start", "status": 204, "headers": headers})
    await send({"type": "http.response.body"})


def late_threads_prevent() -> None:
    """Python 3.11.2 can crash if a thread starts while it exits (CPython issue 108987), and Flask
    starts one for each request. The threads that are running by then go on using the store."""
    gate, start = threading.Lock(), socketserver.ThreadingMixIn.process_request

    def start_unless_exiting(*arguments: Any) -> None:
        with gate:
            start(*arguments)

    mock.patch.object(socketserver.ThreadingMixIn, "process_request", start_unless_exiting).start()
    atexit.register(gate.acquire)


if __name__ == "__main__":
    late_threads_prevent()
    app = importlib.import_module("flask").Flask(__name__)
    app.add_url_rule("/<number>", "count", lambda number: wsgi)
    app.run("127.0.0.1", int(os.environ["PORT"]), debug=True, use_debugger=False)
