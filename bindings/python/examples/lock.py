import drax

db = drax.connect()
with db.lock("counter.lock") as lock:
    count = int(db.get("counter") or 0) + 1
    db.put("counter", str(count), fence=lock)  # refused if the lock was lost meanwhile
print(count)
