import { describe, expect, test } from "vitest";
import { fallenSilent, post, postOf, startNode } from "../../support/node-fixture.ts";
import { runtimesFor } from "../../support/tier.ts";

const rowsMin = Number(process.env.QUOLITE_STREAM_ROWS ?? "150000");
/**
 * Rows of each result. Independent of the length, Node and Bun need 85 to 145 MB, and Deno 150 to 320 MB, because it
 * frees dead buffers late. So the results are much larger than that, and twice as large on Deno.
 */
const rowsOf = { node: rowsMin, bun: rowsMin, deno: 2 * rowsMin } as const;
/** Least size of a row. Long rows take less processor time for the same number of bytes. */
const rowBytes = 2_000;
const tailBytes = rowBytes + 300;
/** Memory that three streams, one after the other, may add for each row. */
const growthBytesMax = 1_300;

/** Reads a body without keeping it. */
async function drain(response: Response, onChunk: () => void): Promise<{ bytes: number; tail: string }> {
  let bytes = 0;
  let tail = "";
  if (response.body === null) throw new Error("no body");
  const decoder = new TextDecoder();
  for await (const chunk of response.body) {
    bytes += chunk.length;
    tail = (tail + decoder.decode(chunk.subarray(-tailBytes))).slice(-tailBytes);
    onChunk();
  }
  return { bytes, tail };
}

describe.each(runtimesFor("node"))("streams on %s", (runtime) => {
  const rows = rowsOf[runtime];
  const numbers = `WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < ${rows})`;

  test(`a result of ${rows} rows and a backup of their table are streamed in bounded memory`, async () => {
    // As many threads on every machine.
    const server = await startNode(runtime, undefined, ["-readers=1"]);
    const { url } = server;
    await post(url, "/db/execute", [
      "CREATE TABLE big(n INTEGER, payload TEXT)",
      `INSERT INTO big ${numbers} SELECT n, hex(zeroblob(${rowBytes / 2})) FROM r`,
    ]);
    const restingBytes = server.usage().residentBytes;
    let peakBytes = 0;
    const watch = (): void => {
      peakBytes = Math.max(peakBytes, server.usage().residentBytes);
    };
    const selected = await drain(await fetch(`${url}/db/query`, postOf(["SELECT * FROM big"])), watch);
    expect(selected.bytes).toBeGreaterThan(rows * rowBytes);
    expect(selected.tail).toMatch(new RegExp(`\\[${rows},"0+"\\]\\]\\}\\]\\}$`));
    const backup = await drain(await fetch(`${url}/db/backup`), watch);
    expect(backup.bytes).toBeGreaterThan(rows * rowBytes);
    const dump = await drain(await fetch(`${url}/db/backup?fmt=sql`), watch);
    expect(dump.tail).toContain("COMMIT;");
    expect(peakBytes - restingBytes, `from ${restingBytes}`).toBeLessThan(rows * growthBytesMax);
  });

  test("a client that disconnects during a streamed result cancels the query and releases its snapshot", async () => {
    const server = await startNode(runtime);
    const endless =
      "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT n, hex(zeroblob(100)) FROM r";
    for (let round = 0; round < 3; round++) {
      const leaving = new AbortController();
      const response = await fetch(`${server.url}/db/query`, postOf([endless], leaving.signal));
      const reader = response.body?.getReader();
      for (let chunk = 0; chunk < 5; chunk++) await reader?.read();
      leaving.abort();
    }
    await fallenSilent(server);
    expect(server.usage().residentBytes).toBeLessThan(500e6);
    expect(await post(server.url, "/db/query", ["SELECT 1"])).toContain(`"values":[[1]]`);
    // A checkpoint must not wait for the snapshots of clients that have disconnected.
    await post(server.url, "/db/execute", ["CREATE TABLE t(a)"]);
    expect((await fetch(`${server.url}/snapshot`, { method: "POST" })).status).toBe(200);
    expect(await server.end("SIGTERM")).toBe(0);
  });

  test("a 10 MB text value with Unicode and control characters is stored and returned unchanged", async () => {
    const { url } = await startNode(runtime);
    const text = 'žluťoučký 😀 <&> \\ " \u0001 '.repeat(400_000);
    await post(url, "/db/execute", ["CREATE TABLE t(a TEXT)"]);
    expect(await post(url, "/db/execute", [["INSERT INTO t VALUES(?)", text]])).toContain(`"rows_affected":1`);
    const answer: { results: [{ values: [[string]] }] } = JSON.parse(await post(url, "/db/query", ["SELECT a FROM t"]));
    expect(answer.results[0].values[0][0] === text).toBe(true);
  });
});
