// node_client.cjs URL...: uses each feature of npm's etcd3, which NODE_PATH must lead to.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const { Etcd3, EtcdLockFailedError } = require("etcd3");

async function keys(client) {
  const space = client.namespace("keys/");
  await space.put("a").value("1");
  await space.put("b").value("2");
  const before = await space.put("b").value("3").getPrevious();
  assert.equal(before.value.toString(), "2");
  await space.put("a").touch();
  assert.deepEqual(await space.getAll().strings(), { a: "1", b: "3" });
  assert.deepEqual(await space.getAll().sort("Mod", "Ascend").keys(), ["b", "a"]);
  assert.equal(await space.get("b").revision(before.mod_revision).string(), "2");
  assert.equal((await space.delete().all()).deleted, "2");
}

async function watches(client, other) {
  const watcher = await client.watch().prefix("watch/").withPreviousKV().create();
  const [[put]] = await Promise.all([once(watcher, "put"), other.put("watch/a").value("1").exec()]);
  assert.equal(put.value.toString(), "1");
  const deletion = once(watcher, "delete");
  await other.delete().key("watch/a");
  assert.equal((await deletion)[1].value.toString(), "1");
  await watcher.cancel();
}

async function leases(client, other) {
  const lease = client.lease(60);
  await lease.put("leased").value("1");
  assert.equal((await lease.keepaliveOnce()).TTL, "60");
  assert.equal(await other.get("leased").string(), "1");
  await lease.revoke();
  assert.equal(await other.get("leased").string(), null);
}

async function locks(client, other) {
  const lock = await client.lock("lock").acquire();
  await assert.rejects(other.lock("lock").acquire(), EtcdLockFailedError);
  await lock.release();
  assert.equal(await other.lock("lock").do(() => "inside"), "inside");
}

async function elections(client, other) {
  const first = client.election("boss").campaign("first");
  await once(first, "elected");
  const second = other.election("boss").campaign("second");
  const elected = once(second, "elected");
  const observer = await other.election("boss").observe();
  assert.equal(observer.leader(), "first");
  await Promise.all([once(observer, "change"), elected, first.resign()]);
  assert.equal(observer.leader(), "second");
  await observer.cancel();
  await second.resign();
}

async function transactions(...clients) {
  const increment = (client) =>
    client.stm({ retries: 100 }).transact(async (txn) => {
      await txn.put("counter").value((await txn.get("counter").number()) + 1);
    });
  await clients[0].put("counter").value(0);
  await Promise.all([...clients, ...clients].map(increment));
  assert.equal(await clients[0].get("counter").number(), 2 * clients.length);
}

async function main() {
  const clients = process.argv.slice(2).map((hosts) => new Etcd3({ hosts }));
  for (const check of [keys, watches, leases, locks, elections, transactions]) {
    console.log(check.name);
    await check(...clients);
  }
  clients.forEach((client) => client.close());
  console.log("all checks passed");
}

main();
