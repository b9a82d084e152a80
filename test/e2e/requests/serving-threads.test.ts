import { Agent, get } from "node:http";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { post, startNode } from "../../support/node-fixture.ts";
import { runtimesFor } from "../../support/tier.ts";

const [writers, rounds, pages] = [4, 150, 20];

describe.runIf(process.platform === "linux").each(runtimesFor("deno"))("HTTP threads on %s", (runtime) => {
  // The commits fill the ring twice.
  test("a read on any HTTP thread sees the complete write that was acknowledged before it", async () => {
    const { url } = await startNode(runtime, undefined, ["-http-threads=2"]);
    const rows = `WITH RECURSIVE c(x) AS (SELECT 0 UNION ALL SELECT x + 1 FROM c WHERE x < ${writers * pages - 1})`;
    await post(url, "/db/execute", [
      "CREATE TABLE t(id INTEGER PRIMARY KEY, round, filler)",
      `${rows} INSERT INTO t SELECT x, 0, zeroblob(3000) FROM c`,
    ]);
    const work = async (writer: number): Promise<void> => {
      // Reads have connections of their own, which the system spreads over the threads.
      const agent = new Agent({ keepAlive: true });
      onTestFinished(() => agent.destroy());
      const own = `id BETWEEN ${writer * pages} AND ${(writer + 1) * pages - 1}`;
      const target = `${url}/db/query?q=${encodeURIComponent(`SELECT min(round), max(round) FROM t WHERE ${own}`)}`;
      const read = (): Promise<string> =>
        new Promise((resolve, reject) => get(target, { agent }, (answer) => resolve(text(answer))).on("error", reject));
      for (let round = 1; round <= rounds; round++) {
        expect(await post(url, "/db/execute", [`UPDATE t SET round = ${round} WHERE ${own}`])).not.toContain("error");
        for (const answer of await Promise.all([read(), read()])) expect(answer).toContain(`[[${round},${round}]]`);
      }
    };
    await Promise.all(Array.from({ length: writers }, (_, writer) => work(writer)));
  });
});
