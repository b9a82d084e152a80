import { spawn, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { drive, hasWrk, type Load, randomMark, requestText } from "../../scripts/bench/load.ts";
import { cells, figuresOf, summaryOf, table, withFigures } from "../../scripts/bench/report.ts";
import { isFullTier } from "../support/tier.ts";

describe("load", () => {
  const load: Load = {
    path: "/db/query?level=none",
    body: `["SELECT ${randomMark}"]`,
    randomMax: 9,
    clients: 3,
    seconds: 1,
  };

  test("a benchmark request's Content-Length is fixed before its random key is filled in", () => {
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

  if (isFullTier)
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

  test("the fallback load generator requests every key in its range, and counts error responses", async () => {
    const asked = await withServer(async (url) => {
      const client = join(import.meta.dirname, "../../scripts/bench/client.ts");
      const child = spawn(process.execPath, [client, url, JSON.stringify(load)], {
        stdio: ["ignore", "pipe", "inherit"],
      });
      let text = "";
      for await (const bytes of child.stdout) text += String(bytes);
      const result = JSON.parse(text.replace(/^LOAD /, ""));
      expect(result.requests).toBeGreaterThan(100);
      expect(result.errors / result.requests).toBeCloseTo(0.1, 1);
    });
    expect(asked).toEqual(all);
  });
});

describe("figures", () => {
  const read = (page: string): string => readFileSync(join(import.meta.dirname, "../..", page), "utf8");
  const page = read("docs/benchmarks.md");

  test("the README's figures equal those of docs/benchmarks.md", () => {
    expect(figuresOf(read("README.md"))).toBe(summaryOf(figuresOf(page)));
  });

  test("a benchmark's ratio is the median of its rounds' ratios, not the ratio of the medians", () => {
    const [ours, theirs] = [
      [20_000, 30_049, 80_000],
      [10_000, 30_000, 40_000],
    ];
    expect(cells({ name: "inserts", unit: "/s", turns: [ours, theirs] })).toEqual([
      "inserts",
      "30,000/s (2.0×)",
      "30,000/s",
    ]);
  });

  test("the benchmark table shows a longer duration as a ratio below 1", () => {
    const results = [
      {
        name: "scan",
        unit: " ms",
        turns: [
          [300, 500],
          [75, 125],
        ],
      },
    ] as const;
    expect(table(["one node", "ours", "theirs"], results)).toBe(
      "| one node | ours | theirs |\n|---|---:|---:|\n| scan | 400 ms (0.25×) | 100 ms |",
    );
  });

  test("a benchmark row without a baseline has no ratio and an empty cell", () => {
    const text = table(["features", "ours", "plain"], [{ name: "copy", unit: " ms", turns: [[4]] }]);
    expect(text.split("\n").at(-1)).toBe("| copy | 4 ms |  |");
  });

  test("updating a page's benchmark figures changes only the text between the markers", () => {
    const written = withFigures(page, "$& new");
    expect(figuresOf(written)).toBe("$& new");
    expect(withFigures(written, figuresOf(page))).toBe(page);
    expect(() => withFigures("# No markers", "new")).toThrow("expected markers");
  });
});

test.each([
  { flags: [], says: "give --rqlite, --baseline, --features or --http-threads" },
  { flags: ["--rqlite", "no/rqlited"], says: "no/rqlited is missing" },
  { flags: ["--http-threads", "2", "--turns", "0"], says: "--turns: expected 1 to" },
  { flags: ["--http-threads", "2", "--only", "nonsense"], says: "matches none of the rows" },
  { flags: ["--features", "--write"], says: "--write needs a complete run" },
  { flags: ["--http-threads", "2", "--write"], says: "--write needs a complete run" },
])("the benchmark script rejects the flags $flags with exit code 2", ({ flags, says }) => {
  const run = spawnSync(process.execPath, [join(import.meta.dirname, "../../scripts/bench/bench.ts"), ...flags], {
    encoding: "utf8",
  });
  expect(run.stderr).toContain(says);
  expect(run.status).toBe(2);
});
