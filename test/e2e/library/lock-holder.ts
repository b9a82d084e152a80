/** Competes for a lock. While it believes that it holds the lock, it prints the time and its fence, and writes them under the guard. */
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { open } from "../../../src/runtime/web/client.ts";

const db = await open({ url: process.argv[2] ?? "" });
for (;;) {
  const lock = await db.lock("turn", { ttl: "3s" });
  // The time is taken before the check, so that a pause between them can't make a belief look later than it was.
  for (let nowMs = Date.now(); !lock.signal.aborted; nowMs = Date.now()) {
    process.stdout.write(`${nowMs} ${lock.id}\n`);
    await setTimeout(50);
    await db.batch([lock.guard, ["INSERT INTO turns VALUES(?, ?, ?)", lock.id, process.pid, nowMs]]).catch((error) => {
      if (error.code !== "LEASE_LOST") throw error;
    });
  }
}
