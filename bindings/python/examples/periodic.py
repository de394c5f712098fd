import logging
import time
from collections.abc import Callable

import drax


def every(db: drax.Client, seconds: float, name: str, job: Callable[[], object]) -> None:
    while True:
        try:
            with db.lock(f"{name}.lock") as lock:
                start = time.time() // seconds * seconds  # of the current interval
                if start > float(db.get(f"{name}.done") or 0):
                    job()
                    db.put(f"{name}.done", str(start), fence=lock)
            time.sleep(max(0, start + seconds - time.time()))
        except drax.Closed:
            return
        except Exception:
            logging.exception("%s failed", name)
            time.sleep(seconds / 10)


if __name__ == "__main__":
    every(drax.connect(), 60, "report", lambda: print("sending the report", flush=True))
