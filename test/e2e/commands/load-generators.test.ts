import { spawnSync } from "node:child_process";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { describe, expect, test } from "vitest";
import { drive, type Load, randomMark } from "../../../scripts/bench/load.ts";
import { type Call, takeTurn } from "../../../scripts/bench/sweep-load.ts";
import { startSite } from "../../../scripts/bench/sweep-sites.ts";

const hasWrk = spawnSync("wrk", ["--version"]).error === undefined;

describe("the benchmark's load generator", () => {
  const load: Load = {
    path: "/db/query?level=none",
    body: `["SELECT ${randomMark}"]`,
    randomMax: 12,
    clients: 3,
    seconds: 1,
  };

  /** Answers with a length, in chunks and with an error, in turn. Records the requests. */
  async function withServer(work: (url: string) => Promise<void>): Promise<readonly string[]> {
    const asked = new Set<string>();
    let requests = 0;
    const server = createServer((request, response) => {
      let body = "";
      request.on("data", (bytes: Buffer) => {
        body += bytes.toString();
      });
      request.on("end", () => {
        asked.add(`${request.method} ${request.url} ${body}`);
        if (++requests % 10 === 0) response.statusCode = 503;
        if (requests % 2 === 0) response.setHeader("content-length", 2).end("{}");
        else {
          response.write("{\r\n\r\n0\r\n");
          response.end("}");
        }
      });
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const address = server.address();
    if (address === null || typeof address === "string") throw new Error("no port");
    try {
      await work(`http://127.0.0.1:${address.port}`);
    } finally {
      server.closeAllConnections();
      server.close();
    }
    return [...asked].sort();
  }

  const all = Array.from({ length: 12 }, (_, i) => `POST /db/query?level=none ["SELECT ${i + 1}"]`).sort();

  test.skipIf(!hasWrk)(
    "the wrk load generator requests every key in its range, and counts error responses",
    async () => {
      const asked = await withServer(async (url) => {
        const result = await drive(url, load);
        expect(result.requests).toBeGreaterThan(100);
        expect(result.errors / result.requests).toBeCloseTo(0.1, 1);
      });
      expect(asked).toEqual(all);
    },
  );
});

test("a turn of the sweep counts log entries, and fails on a wrong response or a missing row", async () => {
  await using stack = new AsyncDisposableStack();
  const site = await startSite({ rows: 1 }, { runtime: "node" }, tmpdir(), stack);
  const turn = (call: Call, addedRows: number) =>
    takeTurn(site, { run: (send) => send(call), addedRows, clients: 1 }, { cpuMs: 0 });
  const insert = { path: "/db/execute", body: ["INSERT INTO events(n) VALUES(1)"] };
  expect((await turn(insert, 1)).entries).toBeGreaterThanOrEqual(1);
  await expect(turn(insert, 2)).rejects.toThrow("new rows");
  await expect(turn({ ...insert, expected: "fiona" }, 1)).rejects.toThrow("expected fiona");
  await expect(turn({ ...insert, body: ["DELETE FROM missing"] }, 0)).rejects.toThrow("no such table");
});
