import sys
import time

import drax

db = drax.connect()
while True:
    try:
        with db.lease(ttl=10) as lease:
            db.put(f"workers/{sys.argv[1]}", "10.0.0.7:80", lease=lease)
            print("registered", flush=True)
            lease.wait_lost()
    except (drax.Unavailable, drax.Timeout, drax.LeaseNotFound) as error:
        print("retrying:", error, flush=True)
        time.sleep(1)
