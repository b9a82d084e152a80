import { spawn, spawnSync } from "node:child_process";
import { createServer } from "node:http";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { drive, hasWrk, type Load, randomMark, requestText } from "../../scripts/bench/load.ts";
import { judge, table } from "../../scripts/bench/report.ts";
import { longestGapMs, longestWriteMs, type Write } from "../support/steady-writer.ts";

describe("load", () => {
  const load: Load = {
    path: "/db/query?level=none",
    body: `["SELECT ${randomMark}"]`,
    randomMax: 9,
    clients: 3,
    seconds: 1,
  };

  test("a request is whole before its random number is known", () => {
    const text = requestText("localhost:4001", load);
    expect(text).toBe(
      `POST /db/query?level=none HTTP/1.1\r\nHost: localhost:4001\r\nContent-Type: application/json\r\nContent-Length: 18\r\n\r\n${load.body}`,
    );
  });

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

  const all = Array.from({ length: 9 }, (_, i) => `POST /db/query?level=none ["SELECT 000000${i + 1}"]`);

  test.skipIf(!hasWrk)("wrk draws every random number and counts errors", async () => {
    const asked = await withServer(async (url) => {
      const result = await drive(url, load);
      expect(result.requests).toBeGreaterThan(100);
      expect(result.errors / result.requests).toBeCloseTo(0.1, 1);
    });
    expect(asked).toEqual(all);
  });

  test("so does the client that stands in for it", async () => {
    const asked = await withServer(async (url) => {
      const client = join(import.meta.dirname, "../../scripts/bench/client.ts");
      const child = spawn("node", [client, url, JSON.stringify(load)], { stdio: ["ignore", "pipe", "inherit"] });
      let text = "";
      for await (const bytes of child.stdout) text += String(bytes);
      const result = JSON.parse(text.replace(/^LOAD /, ""));
      expect(result.requests).toBeGreaterThan(100);
      expect(result.errors / result.requests).toBeCloseTo(0.1, 1);
    });
    expect(asked).toEqual(all);
  });
});

test("a target is judged only where all its numbers were measured", () => {
  const rate = (name: string, value: number) => ({ name, value, unit: "per second" as const });
  expect(judge([rate("insert-64", 10), rate("sync", 8)])).toEqual([]);
  const verdicts = judge([rate("insert-64", 10), rate("do-nothing-64", 19), rate("insert-1", 1), rate("sync", 8)]);
  expect(verdicts.map(({ met }) => met)).toEqual([true, false]);
});

test("a cluster has its own targets", () => {
  const results = [
    { name: "insert-1", value: 1500, unit: "per second" as const },
    { name: "graceful-max", value: 101, unit: "ms" as const },
  ];
  expect(judge(results, 3).map(({ met }) => met)).toEqual([true, false]);
  // With slowed disks, only numbers of the same run can be compared.
  expect(judge(results, 3, {}).map(({ met }) => met)).toEqual([false]);
});

test("what stood beside a cluster in its run is what it is judged by", () => {
  const results = [{ name: "insert-1", value: 400, unit: "per second" as const, beside: 160 }];
  expect(judge(results, 3).map(({ measured, met }) => [measured, met])).toEqual([[2.5, true]]);
  expect(table(results)).toContain("2.50");
});

test("one node is judged against rqlite only by numbers of the same run", () => {
  const result = { name: "insert-64", value: 24_000, unit: "per second" as const };
  expect(judge([result])).toEqual([]);
  expect(judge([{ ...result, beside: 12_000 }])).toMatchObject([{ measured: 2, goal: 2.5, met: false }]);
});

test("a number stands beside that of one node, if there is one", () => {
  const [head, , first, second] = table([
    { name: "insert-1", value: 30, unit: "per second", oneNode: 40 },
    { name: "failover-median", value: 400, unit: "ms" },
  ]).split("\n");
  expect(head).toContain("/ one node");
  expect(first).toContain("0.75");
  expect(second).not.toContain("NaN");
});

test("gaps are between successes, whatever fails in between", () => {
  const write = (sentMs: number, endedMs: number, isDone = true): Write => ({ sentMs, endedMs, isDone });
  const writes = [write(0, 10), write(10, 20), write(20, 300, false), write(300, 320), write(320, 325), write(0, 900)];
  expect(longestGapMs(writes, 15, 500)).toBe(300);
  expect(longestGapMs(writes, 400, 500)).toBe(0);
  expect(longestWriteMs(writes, 0, 500)).toBe(280);
  expect(longestWriteMs(writes, 400, 500)).toBeNaN();
});

test("the table has one line per result and columns of one width", () => {
  const lines = table([
    { name: "sync", value: 11_405, unit: "per second" },
    { name: "count", value: 72.25, unit: "ms", note: "4 M rows" },
  ]).split("\n");
  expect(lines).toHaveLength(4);
  expect(new Set(lines.map((line) => line.length)).size).toBe(1);
  expect(lines[2]).toContain("11,405");
});

test.each([
  { flags: ["--only", "nonsense"], says: "--only: there is no nonsense among sync, do-nothing-1" },
  { flags: ["--only", "restart", "--nodes", "3"], says: "insert-64, insert-64-follower" },
  { flags: ["--nodes", "3", "--url", "http://localhost:4001"], says: "--url is one node" },
  { flags: ["--nodes", "0"], says: "--nodes must be" },
  { flags: ["--beside", "rqlited", "--threads", "1"], says: "--beside starts both servers" },
])("the bench refuses $flags", ({ flags, says }) => {
  const run = spawnSync("node", [join(import.meta.dirname, "../../scripts/bench/bench.ts"), ...flags], {
    encoding: "utf8",
  });
  expect(run.stderr).toContain(says);
});
