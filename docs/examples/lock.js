// lock.js: waits for a lock and writes while holding it, even if a node is killed.
//
//     npm install && node lock.js 127.0.0.1:2380 127.0.0.1:2390 127.0.0.1:2400
"use strict";
const { randomBytes } = require("crypto");
const { setTimeout: sleep } = require("timers/promises");
const { Request } = require("zeromq");
const { decode, encode } = require("@msgpack/msgpack");

const KEY = "job";
const TTL_MS = 15000;
const SILENCE_MS = 2000; // so that a renewal has time for several nodes
const addresses = process.argv.slice(2);
const client = randomBytes(16);
let seq = 0;
let socket;

// A new socket, so that nothing old is sent or received.
function nextNode() {
    socket?.close();
    socket = new Request({ receiveTimeout: SILENCE_MS, linger: 0 });
    socket.connect(`tcp://${addresses[0]}`);
    addresses.push(addresses.shift());
}

// Sends the same bytes to node after node, until one of them serves the request.
async function write(method, params, options, deadline) {
    const request = encode([0, 1, method, [...params, { ...options, client, seq: ++seq }]]);
    for (; performance.now() < deadline; nextNode()) {
        try {
            await socket.send(request);
            const [, , error, result] = decode((await socket.receive())[0]);
            if (!error) return result;
            throw Object.assign(new Error(error.join(": ")), { code: error[0] });
        } catch (error) {
            if (!["EAGAIN", "UNAVAILABLE", "TIMEOUT"].includes(error.code)) throw error;
            await sleep(100);
        }
    }
    throw new Error("LOCK_LOST: no node served in time");
}

// The time until which the lock is certainly held, counted from when the request was sent.
async function renew(lease, deadline) {
    const asked = performance.now();
    await write("lease_keepalive", [lease], {}, deadline);
    return asked + TTL_MS;
}

// The response that grants the lock may have been delayed, so renew the lock before using it.
async function take() {
    for (;;) {
        try {
            const grant = await write("lock", [KEY], { ttl_ms: TTL_MS }, Infinity);
            return { ...grant, until: await renew(grant.lease, Infinity) };
        } catch (error) {
            if (!["CANNOT_LOCK", "LEASE_NOT_FOUND"].includes(error.code)) throw error;
        }
    }
}

async function main() {
    if (addresses.length === 0) throw new Error("usage: node lock.js HOST:PORT...");
    nextNode();
    const lock = await take();
    for (let step = 1; step <= 5; step++) {
        await write("put", ["progress", `${step}`], { fence: [KEY, lock.token] }, lock.until);
        console.log(`step ${step} under token ${lock.token}`);
        await sleep(500); // the work: less than a third of TTL_MS at a time
        lock.until = await renew(lock.lease, lock.until);
    }
    await write("unlock", [KEY, lock.token], {}, lock.until);
}

main().catch((error) => {
    console.error(error.message);
    process.exit(1);
});
