import sys
import time

import drax

db = drax.connect()
while True:
    try:
        with db.election("worker").campaign(sys.argv[1]) as term:
            print("elected", flush=True)
            while not term.wait_lost(timeout=1):
                db.put("work/last", sys.argv[1], fence=term)
    except (drax.Unavailable, drax.Timeout, drax.LockLost) as error:
        print("retrying:", error, flush=True)
        time.sleep(1)
