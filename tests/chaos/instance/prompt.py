"""An instance of a fleet that evaluates each line of its input, and prints `answer JSON`.

    prompt.py SETTING=VALUE...

The lines can use `drax`, `asyncio`, and `settings`, which are the arguments of drax.open.
"""

import asyncio
import json
import sys
from typing import Any

import drax


def text_of(value: object) -> str | None:
    return value.decode() if isinstance(value, bytes) else None


settings: dict[str, Any] = dict(word.split("=", 1) for word in sys.argv[1:])
names = {"drax": drax, "asyncio": asyncio, "settings": settings}
for line in sys.stdin:
    try:
        value = eval(f"({line})", names)
    except drax.Error as error:
        value = repr(error)
    print("answer", json.dumps(value, default=text_of), flush=True)
