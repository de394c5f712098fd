// restart_client.cjs URL...: writes new keys below npm/ with npm's etcd3, and watches them. After
// SIGTERM, it prints the report that test_rolling_restart.py describes.
const assert = require("node:assert/strict");
const { Etcd3 } = require("etcd3");

const PREFIX = "npm/";
const LAST_KEY = `${PREFIX}last`;
const CLIENTS = 4;
const WRITERS = 3; // of each client

const report = { written: 0, failed: {}, events: [] };
let running = true;

async function put(client, key) {
  try {
    await client.put(key).value("v");
    report.written++;
  } catch (error) {
    report.failed[key] = error.message;
    await new Promise((resolve) => setTimeout(resolve, 100)); // an open circuit fails at once
  }
}

async function write(client, writer) {
  for (let count = 0; running; count++) await put(client, `${PREFIX}${writer}/${count}`);
}

// Resolves when the last key arrives.
function eventsCount(watcher) {
  let count = 0;
  let revision = 0;
  return new Promise((resolve, reject) => {
    watcher.on("error", reject).on("end", () => reject(new Error("a watch has ended")));
    watcher.on("put", (pair) => {
      assert.ok(Number(pair.mod_revision) > revision, `${pair.key} is out of order`);
      revision = Number(pair.mod_revision);
      count++;
      if (pair.key.toString() === LAST_KEY) resolve(count);
    });
  });
}

async function main() {
  process.on("SIGTERM", () => (running = false));
  const hosts = process.argv.slice(2);
  const clients = Array.from({ length: CLIENTS }, () => new Etcd3({ hosts }));
  const watchers = await Promise.all(clients.map((each) => each.watch().prefix(PREFIX).create()));
  const counts = Promise.all(watchers.map(eventsCount));
  const writer = (_, number) => write(clients[number % CLIENTS], number);
  await Promise.all(Array.from({ length: CLIENTS * WRITERS }, writer));
  await put(new Etcd3({ hosts }), LAST_KEY);
  report.events = await counts;
  process.stdout.write(`${JSON.stringify(report)}\n`, () => process.exit());
}

main();
