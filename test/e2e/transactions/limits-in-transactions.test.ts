/** With real clocks and page caches. `test/simulation/fault-points` tries every point at which a limit can strike. */
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../src/runtime/web/client.ts";
import { post, startNode } from "../../support/node-fixture.ts";
import { runtimesFor } from "../../support/tier.ts";

const endlessRead = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n";
const endlessWrite = `INSERT INTO account ${endlessRead}`;
const debit = "UPDATE account SET cents = cents - 30 WHERE rowid = 1";
const credit = "UPDATE account SET cents = cents + 30 WHERE rowid = 2";
const timeout = "TRANSACTION_TIMEOUT";

async function startBank(runtime: Parameters<typeof startNode>[0], flags = ["-db-timeout=500ms"]) {
  const { url } = await startNode(runtime, undefined, flags);
  const db = await open({ url });
  onTestFinished(() => db.close());
  await post(url, "/db/execute?db_timeout=1m", [
    "CREATE TABLE account(cents)",
    "INSERT INTO account VALUES(100), (100)",
  ]);
  const balances = async () => (await db.query("SELECT cents FROM account")).map(({ cents }) => cents);
  return { url, db, balances };
}

/** Returns a function that sends statements in one request, and returns "ok" or the error code of each. */
function streamOverHttp(url: string) {
  let baton: string | null = null;
  return async (...sqls: string[]) => {
    const requests = sqls.map((sql) => ({ type: "execute", stmt: { sql } }));
    const response = await fetch(`${url}/v2/pipeline`, { method: "POST", body: JSON.stringify({ baton, requests }) });
    const answer = JSON.parse(await response.text());
    if (!response.ok) return sqls.map(() => answer.code);
    baton = answer.baton;
    return answer.results.map(({ error }: { error?: { code: string } }) => error?.code ?? "ok");
  };
}

/** The same over a WebSocket, where each statement is sent before the first is answered. */
async function streamOverWebSocket(url: string) {
  const socket = new WebSocket(url.replace("http", "ws"), "hrana2");
  onTestFinished(() => socket.close());
  await once(socket, "open");
  const answers: ((outcome: string) => void)[] = [];
  socket.onmessage = ({ data }) => {
    const { request_id, error } = JSON.parse(data);
    answers[request_id]?.(error?.code ?? "ok");
  };
  const send = (request: object) =>
    new Promise<string>((resolve) => {
      const request_id = answers.push(resolve) - 1;
      socket.send(JSON.stringify({ type: "request", request_id, request: { ...request, stream_id: 1 } }));
    });
  socket.send(JSON.stringify({ type: "hello" }));
  await send({ type: "open_stream" });
  return (...sqls: string[]) => Promise.all(sqls.map((sql) => send({ type: "execute", stmt: { sql } })));
}

test.for(runtimesFor("bun"))(
  "on %s, a libSQL stream commits nothing of a transaction that timed out",
  async (runtime) => {
    const { url, balances } = await startBank(runtime);
    for (const send of [streamOverHttp(url), await streamOverWebSocket(url)]) {
      // The client rolls back, asks for the commit, or just begins again.
      for (const ending of ["ROLLBACK", "COMMIT", null]) {
        expect(await send("BEGIN IMMEDIATE", debit)).toEqual(["ok", "ok"]);
        expect(await send(endlessWrite, credit)).toEqual([timeout, timeout]);
        expect(await send(credit)).toEqual([timeout]);
        if (ending !== null) expect(await send(ending)).toEqual([ending === "ROLLBACK" ? "ok" : timeout]);
        expect(await balances()).toEqual([100, 100]);
      }
      expect(await send("BEGIN", debit, endlessRead)).toEqual(["ok", "ok", "SQLITE_INTERRUPT"]);
      expect(await send("UPDATE account SET cents = 100", "COMMIT")).toEqual(["ok", "ok"]);

      expect(await send(endlessWrite)).toEqual(["SQLITE_INTERRUPT"]);
      expect(await send("UPDATE account SET cents = 100")).toEqual(["ok"]);
    }
  },
);

test("a time limit spares a transaction that has committed before it, and fails all of one that begins after it", async () => {
  const { url, balances } = await startBank("bun");
  const send = streamOverHttp(url);
  expect(await send("BEGIN", debit, credit, "COMMIT", endlessWrite)).toEqual([
    "ok",
    "ok",
    "ok",
    "ok",
    "SQLITE_INTERRUPT",
  ]);
  expect(await send(endlessRead, "BEGIN", debit)).toEqual(["SQLITE_INTERRUPT", "ok", timeout]);
  expect(await send(credit, "COMMIT")).toEqual([timeout, timeout]);
  expect(await send("BEGIN", debit)).toEqual(["ok", "ok"]);
  expect(await send(endlessRead, "COMMIT")).toEqual(["SQLITE_INTERRUPT", timeout]);
  expect(await balances()).toEqual([70, 130]);
});

test("a stream can begin again once it has heard that its transaction is lost, and commits nothing outside of the new one", async () => {
  const { url, balances } = await startBank("bun", ["-tx-idle-max=300ms"]);
  const send = streamOverHttp(url);
  expect(await send("BEGIN", debit)).toEqual(["ok", "ok"]);
  await expect.poll(async () => (await (await fetch(`${url}/activity`)).text()).includes("transaction")).toBe(false);
  expect(await send("BEGIN")).toEqual(["STREAM_EXPIRED"]);
  const rollBack = "INSERT OR ROLLBACK INTO account(rowid) VALUES(1)";
  expect(await send("BEGIN", rollBack, credit)).toEqual(["ok", "SQLITE_CONSTRAINT", "TRANSACTION_UNSUPPORTED"]);
  expect(await balances()).toEqual([100, 100]);
});

test("-db-timeout and timeout_ms keep the statements before the one that they end, and fail those after it", async () => {
  const { url, db } = await startBank("bun");
  await db.databases.create("acme", { limits: { timeoutMs: 300 } });
  await post(url, "/db/execute?db=acme", ["CREATE TABLE account(cents)", "INSERT INTO account VALUES(100), (100)"]);
  for (const query of ["", "?db=acme"]) {
    const { results } = JSON.parse(await post(url, `/db/execute${query}`, [debit, endlessWrite, credit]));
    const timedOut = expect.stringContaining("execute timeout");
    expect(results.map(({ error }: { error?: string }) => error)).toEqual([undefined, timedOut, timedOut]);
    expect(await post(url, `/db/query${query}`, ["SELECT cents FROM account"])).toContain("[[70],[100]]");
  }
});

test("a transaction over its tenant's quota fails and stores nothing, wherever its pages spill", async () => {
  const { url, db } = await startBank("bun", []);
  const shop = await db.databases.create("shop", { limits: { bytesMax: 1_000_000 } });
  await shop.exec("CREATE TABLE attachment(data); CREATE VIRTUAL TABLE search USING fts5(text)");
  const text = Array.from({ length: 100_000 }, (_, at) => (Math.imul(at, 2654435761) >>> 0).toString(16)).join(" ");
  for (let bytes = 10e6; bytes <= 17e6; bytes += 0.5e6) {
    const statements = [
      ["INSERT INTO attachment VALUES(zeroblob(?))", bytes],
      ["INSERT INTO search VALUES(?)", text],
    ];
    expect(await post(url, "/db/execute?db=shop&transaction", statements)).toContain("database or disk is full");
  }
  const steps = ["CREATE TABLE earlier(a)", "BEGIN", "INSERT INTO attachment VALUES(zeroblob(60e6))"].map((sql) => ({
    stmt: { sql },
  }));
  const response = await fetch(`${url}/v1/batch?db=shop`, {
    method: "POST",
    body: JSON.stringify({ batch: { steps } }),
  });
  expect(JSON.parse(await response.text()).result.step_errors).toMatchObject([null, null, { code: "SQLITE_FULL" }]);
  const counts = "SELECT (SELECT count(*) FROM attachment) + count(*) AS stored FROM search";
  expect(await shop.query(counts)).toEqual([{ stored: 0 }]);
});
