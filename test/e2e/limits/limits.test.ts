import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/free-port.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { ask, RawConnection, readResponses } from "../../support/raw-http.ts";
import { commandFor, type RuntimeName, ServerProcess } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";

const pause = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));
const headOf = (path: string, length: number): string =>
  `POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Length: ${length}\r\n\r\n`;
const runtimes = ["node", "bun", "deno"] as const satisfies readonly RuntimeName[];

/** The test exceeds each of these. */
const limits = [
  ...["-http-body-max=20000", "-http-header-max=4096", "-http-conns-max=8"],
  ...["-http-request-timeout=2s", "-sql-length-max=5000", "-sql-result-max=1048576"],
  "-sql-memory-max=16777216",
];

describe.each(runtimesFor("node"))("the limits of a node on %s", (runtime) => {
  test("a node enforces its limits on bodies, headers, SQL length, result size, memory and request time", async () => {
    const { port, url } = await startNode(runtime, undefined, limits);
    const tooLong = await ask(port, "/db/query", "POST", "Content-Length: 20001\r\n", `["${"x".repeat(19_997)}"]`);
    expect([tooLong.status, tooLong.body.toString()]).toEqual([400, "request body is larger than 20000 bytes\n"]);
    expect((await ask(port, `/readyz?x=${"x".repeat(5000)}`)).status).toBe(431);

    await post(url, "/db/execute", ["CREATE TABLE t(a)"]);
    const long = `INSERT INTO t VALUES('${"x".repeat(5000)}')`;
    expect(await post(url, "/db/execute?errors=v1", [long])).toBe('{"results":[{"error":"string or blob too big"}]}');
    const short = `INSERT INTO t VALUES('${"x".repeat(3000)}');`;
    expect(await post(url, "/db/execute", short.repeat(3))).toContain('"rows_affected":1');
    const rows =
      "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 2000) SELECT hex(zeroblob(500)) FROM c";
    const tooMuch = `INSERT INTO t ${rows} RETURNING a`;
    expect(await post(url, "/db/execute?errors=v1", [tooMuch])).toBe('{"results":[{"error":"result too big"}]}');
    expect(await post(url, "/db/query", ["SELECT count(*) FROM t"])).toContain("[[3]]");
    expect((await post(url, "/db/query", [rows])).length).toBeGreaterThan(2_000_000);

    const greedy = "hex(zeroblob(120000000))";
    const refused =
      '{"results":[{"error":"out of memory (-sql-memory-max)","error_v2":{"message":"out of memory (-sql-memory-max)","sqlite":{"code":7,"extended_code":7}}}]}';
    expect(await post(url, "/db/execute", [`INSERT INTO t VALUES(${greedy})`])).toBe(refused);
    expect(await post(url, "/db/query", [`SELECT length(${greedy})`])).toBe(refused);
    expect(await post(url, "/db/execute", ["INSERT INTO t VALUES(4)"])).toContain('"rows_affected":1');
    expect(await post(url, "/db/query", ["SELECT count(*) FROM t"])).toContain("[[4]]");

    // The journal spills to a file on disk, and the rollback still undoes everything.
    const many =
      "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 15000) SELECT 1, zeroblob(900) FROM c";
    await post(url, "/db/execute", ["CREATE TABLE big(x, y)", `INSERT INTO big ${many}`]);
    const undone = await post(url, "/db/execute?transaction", [
      "UPDATE big SET x = 2",
      "INSERT INTO nowhere VALUES(1)",
    ]);
    expect(undone).toContain("no such table");
    expect(await post(url, "/db/query", ["SELECT sum(x), sum(length(y)) FROM big"])).toContain("[[15000,13500000]]");

    const late = [headOf("/db/query", 10), headOf("/db/query", 19_000), headOf("/boot", 100_000)].map((text) =>
      new RawConnection(port).send(`${text}["SELE`),
    );
    for (const connection of late) {
      await connection.until((text) => text.includes("request timeout\n"));
      // The end of the connection may overtake the response.
      expect(readResponses(connection.received)[0]?.status ?? 408).toBe(408);
      connection.leave("reset");
    }
  });

  test("-http-idle-timeout closes an idle connection", async () => {
    const { port } = await startNode(runtime, undefined, ["-http-idle-timeout=2s"]);
    const idle = new RawConnection(port).send("GET /readyz HTTP/1.1\r\nHost: x\r\n\r\n");
    await idle.closed;
    expect(readResponses(idle.received)[0]?.status).toBe(200);
  });

  test("a node still accepts writes after a flood of connections beyond its file descriptor limit", async () => {
    const dir = join(workspace(), "data");
    const raft = await freePort();
    const server = await ServerProcess.launch({
      runtime,
      dir,
      command: (port) => [
        ...["sh", "-c", 'ulimit -n 2000 && exec "$@"', "sh", ...commandFor(runtime, `src/runtime/${runtime}/main.ts`)],
        ...["-http-addr", `localhost:${port}`, "-raft-addr", `localhost:${raft}`, "-raft-snap=5", dir],
      ],
    });
    onTestFinished(async () => void (await server.end("SIGKILL")));
    await server.ready("/readyz");
    const flood = Array.from({ length: 2500 }, () => new RawConnection(server.port));
    await pause(500);
    // Each fills a segment of the log, and several fill a checkpoint.
    const blob = "INSERT INTO t VALUES(randomblob(9000000))";
    const body = JSON.stringify(["CREATE TABLE IF NOT EXISTS t(a)", blob]);
    const writing = flood.slice(0, 100).map((connection) => connection.send(headOf("/db/execute", body.length) + body));
    await Promise.race([
      Promise.all(writing.slice(0, 6).map((one) => one.until((text) => text.includes("results")))),
      pause(3000),
    ]);
    for (const connection of flood) connection.leave("reset");
    await expect.poll(async () => (await ask(server.port, "/readyz")).status).toBe(200);
    expect(server.isOver).toBe(false);
    expect(await post(server.url, "/db/execute", ["CREATE TABLE after(a)"])).toContain("results");
  });
});

describe.each(runtimes)("connections on %s", (runtime) => {
  test("at -http-conns-max an idle connection is evicted; if all are busy, a new one gets 503 with Retry-After", async () => {
    const server = await startNode(runtime, undefined, ["-http-conns-max=8"]);
    const idle = new RawConnection(server.port).send("GET /readyz HTTP/1.1\r\nHost: x\r\n\r\n");
    await idle.until((text) => text.includes("ok"));
    const busy: RawConnection[] = [];
    while (busy.length < 8) {
      const head = headOf("/db/query", 14).replace("Host", "Expect: 100-continue\r\nHost");
      const connection = new RawConnection(server.port).send(`${head}["SELE`);
      // A connection is idle until its head has been read.
      await connection.until((text) => text.includes("100 Continue"));
      busy.push(connection);
    }
    await idle.closed;
    const refused = await ask(server.port, "/readyz");
    expect([refused.status, refused.headers["retry-after"], refused.body.toString()]).toEqual([
      503,
      "1",
      "too many connections\n",
    ]);
    for (const connection of busy) connection.send('CT 1"]  ');
    for (const connection of busy) expect(await connection.until((text) => text.includes("results"))).toBe(true);
    expect((await ask(server.port, "/readyz")).status).toBe(200);
  });

  test("pipelined HTTP writes are applied in order, and all get responses even if garbage follows them", async () => {
    const server = await startNode(runtime);
    const inserts = [70_000, 1, 20_000, 1].map((padding, i) => `INSERT INTO t VALUES(${i}) -- ${"x".repeat(padding)}`);
    const bodies = ["CREATE TABLE t(a)", ...inserts].map((sql) => JSON.stringify([sql]));
    const requests = bodies.map((body) => headOf("/db/execute", body.length) + body);
    const connection = new RawConnection(server.port).send(`${requests.join("")}\u0001no request\r\n\r\n`);
    await connection.closed;
    const statuses = readResponses(connection.received).map(({ status }) => status);
    expect(statuses.slice(0, 5)).toEqual(Array(5).fill(200));
    expect(await post(server.url, "/db/query", ["SELECT a FROM t"])).toContain("[[0],[1],[2],[3]]");
  });
});
