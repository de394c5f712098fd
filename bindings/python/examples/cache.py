import drax

db = drax.connect()
with db.cache("config/") as config:
    print(config.get("config/color"), flush=True)  # read from memory
    for pairs in config.updates():
        print(dict(pairs), flush=True)
