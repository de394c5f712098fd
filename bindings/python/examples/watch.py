import drax

db = drax.connect()
for change in db.watch("config/"):
    print(change.type, change.key, change.value.decode(), flush=True)
