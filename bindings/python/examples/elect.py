import sys

import drax

db = drax.connect()
with db.election("worker").campaign(sys.argv[1]) as term:
    print("elected", flush=True)
    while not term.wait_lost(timeout=1):
        db.put("work/last", sys.argv[1], fence=term)
