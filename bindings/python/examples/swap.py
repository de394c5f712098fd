import sys

import drax

db = drax.connect()
while True:
    try:
        old = db.pair("hosts")
        hosts, index = old.value.decode().split(), old.index
    except drax.KeyNotFound:
        hosts, index = [], 0
    try:
        db.put("hosts", " ".join([*hosts, sys.argv[1]]), if_index=index)
        break
    except (drax.KeyExists, drax.KeyModified):
        continue
