// SPDX-License-Identifier: Apache-2.0
// Publishes with bound parameters, as the manual shows. The argument is the database's URL.

import { createRequire } from "node:module";

// Only require looks in NODE_PATH.
const { default: postgres } = await import(createRequire(import.meta.url).resolve("postgres"));
const sql = postgres(process.argv[2]);

function publish(payload, key, headers) {
  return sql`SELECT longshore_queue.publish_bytes('t', ${payload}, key => ${key}, headers => ${headers})`;
}

await publish(Buffer.from([0x08, 0x96, 0x01]), 7, { type: "paid" });
await publish("uuid", "00000000-0000-0000-0000-000000000001", sql.json({ type: "paid" }));
await publish(Buffer.from("none"), null, null);
await sql.end();
