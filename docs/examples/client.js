// client.js: puts and gets that survive node failures, in Node with a plain socket.
//
//     npm install && node client.js 127.0.0.1:2380 127.0.0.1:2390
"use strict";
const { randomBytes } = require("crypto");
const { setTimeout: sleep } = require("timers/promises");
const { Request } = require("zeromq");
const { decode, encode } = require("@msgpack/msgpack");

const PATIENCE_MS = 30000;

// Sends one request at a time, to any of the nodes that responds.
class Drax {
    constructor(...addresses) {
        this.client = randomBytes(16);
        this.seq = 0;
        this.socket = new Request({
            relaxed: true, // allow a retry if no response arrives,
            correlate: true, // and ignore late responses to earlier attempts
            receiveTimeout: 2000,
            sendTimeout: 2000,
            immediate: true, // send only to nodes that are connected
            linger: 0,
        });
        for (const address of addresses) this.socket.connect(`tcp://${address}`);
    }

    // Returns the result. Throws if the request is refused, or if no node could serve it.
    async read(method, params, options = {}) {
        const request = encode([0, 1, method, [...params, options]]);
        const deadline = Date.now() + PATIENCE_MS;
        while (Date.now() < deadline) {
            let answer;
            try {
                await this.socket.send(request);
                [answer] = await this.socket.receive();
            } catch (error) {
                if (error.code !== "EAGAIN") throw error;
                continue; // the node may be down, so retry
            }
            const [, , error, result] = decode(answer);
            if (!error) return result;
            if (!["UNAVAILABLE", "TIMEOUT"].includes(error[0])) throw new Error(error.join(": "));
            await sleep(100);
        }
        throw new Error(`${method}: no answer`);
    }

    // A write that is safe to retry, because it keeps its sequence number.
    write(method, params, options = {}) {
        return this.read(method, params, { ...options, client: this.client, seq: ++this.seq });
    }
}

async function main(...addresses) {
    const drax = new Drax(...addresses);
    console.log(await drax.write("put", ["greeting", "hello"]));
    const { value, index } = await drax.read("get", ["greeting"]);
    console.log(Buffer.from(value).toString(), index);
}

main(...process.argv.slice(2)).catch((error) => {
    console.error(error.message);
    process.exit(1);
});
