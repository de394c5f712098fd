import asyncio

import drax


async def main() -> None:
    async with drax.aio.connect() as db:
        grant = await asyncio.wait_for(db.acquire("report.lock"), 30)
        async with grant:  # releases it
            await asyncio.gather(*(db.put(f"report/{part}", "done", fence=grant) for part in "ab"))


asyncio.run(main())
