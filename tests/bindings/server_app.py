"""The README's line in a web application that has no code for its stop, for test_fleets.py."""

import asyncio
import os
import time
from typing import Any

import drax

SLOW_S = 1
db = drax.open("data", peer="app:2380", voters=3, key="drax.key", shared=True, timeout=60)


def answer(path: str) -> bytes:
    if path == "/slow":
        db.put(f"slow/{os.path.basename(os.getcwd())}", "begun")
        time.sleep(SLOW_S)
    return b"ok" if path == "/readyz" else db.get("greeting") or b""


def wsgi(request: dict[str, str], respond: Any) -> list[bytes]:
    respond("200 OK", [])
    return [answer(request["PATH_INFO"])]


async def asgi(request: dict[str, str], _receive: Any, send: Any) -> None:
    body = await asyncio.to_thread(answer, request["path"])
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": body})
