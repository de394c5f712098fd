import asyncio

import drax


async def main() -> None:
    async with drax.aio.connect() as db, db.lease(ttl=10) as lease:
        await db.put("services/web", "10.0.0.7:80", lease=lease)  # gone when this program is
        async for change in db.watch("config/"):
            print(change.type, change.key, change.value.decode(), flush=True)


asyncio.run(main())
