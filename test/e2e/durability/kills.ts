/** Kills a node again and again while clients write, and checks that it loses no acknowledged write. */
import { strict as assert } from "node:assert";
import { setTimeout as delay } from "node:timers/promises";
import { execute, query } from "../../support/http-calls.ts";
import { type ServerOptions, ServerProcess } from "../../support/server-process.ts";
import { WritingClient } from "./writing-client.ts";

export const clientCount = 16;
const firstWriteTimeoutMs = 60_000;

/** Returns the number of stored rows for each (client, seq). */
async function storedRows(url: string): Promise<ReadonlyMap<string, number>> {
  const text = await query(url, "SELECT client, seq, count(*) FROM crash GROUP BY client, seq");
  const answer: { results: [{ values?: [number, number, number][] }] } = JSON.parse(text);
  return new Map((answer.results[0].values ?? []).map(([client, seq, count]) => [`${client}/${seq}`, count]));
}

/** Writes checkpoints without pause, so that some kills happen in the middle of one. */
async function checkpoint(url: string): Promise<void> {
  try {
    for (;;) await fetch(`${url}/snapshot`, { method: "POST" });
  } catch {
    // The server is dead.
  }
}

/** Starts a node, kills it `rounds` times, and finally stops it with `stop`. Returns the number of writes that it has kept. */
export async function killUnderLoad(
  options: ServerOptions,
  rounds: number,
  stop: "SIGINT" | "SIGTERM",
): Promise<number> {
  let server = await ServerProcess.start(options);
  try {
    await execute(server.url, ["CREATE TABLE crash(client INTEGER, seq INTEGER, payload TEXT)"]);
    const owed = new Map<string, number>();
    for (let round = 0; round < rounds; round++) {
      const clients = Array.from({ length: clientCount }, (_, client) => new WritingClient(client, round * 1_000_000));
      const { url } = server;
      const running = [...clients.map((client) => client.run(url)), ...(round % 2 === 0 ? [checkpoint(url)] : [])];
      const deadlineMs = performance.now() + firstWriteTimeoutMs;
      while (clients.every(({ acknowledged }) => acknowledged.length === 0)) {
        assert.ok(performance.now() < deadlineMs, `round ${round}: no write was acknowledged`);
        await delay(5);
      }
      await delay(50 + ((round * 37) % 200));
      await server.end("SIGKILL");
      await Promise.all(running);
      server = await ServerProcess.start(options);

      const open = new Map<string, number>();
      for (const { client, acknowledged, unknown, refused } of clients) {
        assert.deepEqual(refused, []);
        for (const { seq, rows } of acknowledged) owed.set(`${client}/${seq}`, rows);
        for (const { seq, rows } of unknown) open.set(`${client}/${seq}`, rows);
      }
      const stored = await storedRows(server.url);
      for (const [write, rows] of owed) assert.equal(stored.get(write), rows, `round ${round}: acknowledged ${write}`);
      for (const [write, rows] of stored) {
        if (owed.has(write)) continue;
        assert.equal(open.get(write), rows, `round ${round}: ${write} is there, nobody wrote it or only in part`);
        owed.set(write, rows);
      }
      assert.match(await query(server.url, "PRAGMA integrity_check"), /"values":\[\["ok"\]\]/);
    }
    assert.ok(owed.size >= rounds);
    assert.equal(await server.end(stop), 0, server.output);
    return owed.size;
  } finally {
    await server.end("SIGKILL");
  }
}
