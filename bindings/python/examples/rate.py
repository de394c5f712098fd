import sys

import drax

db = drax.connect()
hits = db.incr(f"rate/{sys.argv[1]}", ttl=60)
print("allowed" if hits <= 3 else "refused")
