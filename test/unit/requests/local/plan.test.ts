import { expect, test } from "vitest";
import { encodeContinuation } from "../../../../src/core/base/mod.ts";
import { mayArriveAgain, planOf } from "../../../../src/core/requests/local/plan.ts";
import { forSession, type SqlRequest } from "../../../../src/core/requests/local/sql-request.ts";
import { internalOptions, type ReadLevel } from "../../../../src/core/service/mod.ts";
import { kinds, type SqlKind } from "../../../../src/core/sql/kinds/mod.ts";
import { withKey } from "../../../../src/core/sql/results/mod.ts";

const baton = `1.${"a".repeat(32)}.1.5`;
const encode = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));
const weak = internalOptions("weak");

const rqlite = (kind: SqlKind, ...sql: string[]): SqlRequest => ({ kind, body: encode(sql), requestOptions: weak });

function pipeline(
  texts: readonly string[],
  kind: SqlKind = kinds.request.pipeline,
  sent: string | null = null,
): SqlRequest {
  const requests = texts.map((sql) => ({ type: "execute", stmt: { sql } }));
  return { kind, body: encode({ baton: sent, requests }), requestOptions: weak };
}

const at = (level: ReadLevel, request: SqlRequest): SqlRequest => ({
  ...request,
  requestOptions: internalOptions(level),
});
const keyed = (request: SqlRequest): SqlRequest => ({
  ...request,
  requestOptions: withKey(request.requestOptions, { key: "0:k", seq: null }),
});

const select = "SELECT * FROM t";
const insert = "INSERT INTO t VALUES(1)";
const query = rqlite(kinds.query.json, select);
const foreignKeys = "PRAGMA foreign_keys=ON";
const continuation: SqlRequest = {
  kind: kinds.query.transaction,
  body: encodeContinuation({ baton, format: "json", body: encode([select]) }),
  requestOptions: weak,
};
const command: SqlRequest = { kind: kinds.catalog, body: encode({}), requestOptions: weak };

test.each<[string, SqlRequest, string]>([
  ["a query", query, "inline needs-leader harmless"],
  ["a query at level none", at("none", query), "inline runs harmless"],
  ["a query at level auto", at("auto", query), "inline runs harmless"],
  ["a linearizable query", at("linearizable", query), "inline needs-leader harmless"],
  ["a strong query", at("strong", query), "inline needs-leader harmless"],
  ["a query with a key", keyed(query), "inline needs-leader harmless"],
  ["an INSERT sent as a query", rqlite(kinds.query.json, insert), "inline needs-leader harmless"],
  ["/db/sql", at("none", rqlite(kinds.analyse.json, insert)), "reader runs harmless"],
  ["live queries", at("none", rqlite(kinds.watch, select)), "reader runs harmless"],

  ["an INSERT", rqlite(kinds.execute.json, insert), "writer forwards forward-id gated"],
  ["an INSERT with a key", keyed(rqlite(kinds.execute.json, insert)), "writer forwards key gated"],
  ["a SELECT sent to /db/execute", at("none", rqlite(kinds.execute.json, select)), "writer forwards forward-id gated"],
  ["a BEGIN sent to /db/execute", rqlite(kinds.execute.json, "BEGIN"), "writer forwards forward-id gated"],
  ["queued writes", rqlite(kinds.execute.batch), "writer forwards forward-id gated"],
  ["a dump", rqlite(kinds.load.text, select), "writer forwards forward-id gated"],
  ["a change of databases", command, "writer forwards forward-id gated"],

  ["a /db/request that reads", rqlite(kinds.request.json, select), "inline needs-leader forward-id"],
  ["a /db/request that writes", rqlite(kinds.request.json, select, insert), "writer forwards forward-id gated"],
  ["a strong /db/request", at("strong", rqlite(kinds.request.json, select)), "writer forwards forward-id gated"],
  ["a setting", at("none", rqlite(kinds.request.json, "PRAGMA cache_size=9")), "reader runs forward-id"],
  ["PRAGMA foreign_keys", at("none", rqlite(kinds.request.json, foreignKeys)), "reader forwards forward-id"],

  ["a pipeline that reads", pipeline([select]), "inline needs-leader forward-id movable"],
  ["a strong pipeline", at("strong", pipeline([select])), "inline needs-leader forward-id movable"],
  ["a pipeline that writes", pipeline([insert]), "writer forwards forward-id gated movable"],
  ["a pipeline with a key", keyed(pipeline([insert])), "writer forwards key gated"],
  ["a whole transaction", pipeline(["BEGIN", insert, "COMMIT"]), "writer forwards forward-id gated movable"],
  ["libSQL's PRAGMA foreign_keys offline", at("none", pipeline([foreignKeys])), "reader runs forward-id movable"],
  ["libSQL's PRAGMA foreign_keys", at("linearizable", pipeline([foreignKeys])), "reader forwards forward-id movable"],

  ["a BEGIN", pipeline(["BEGIN"]), "session forwards baton gated movable"],
  ["a BEGIN with a key", keyed(pipeline(["BEGIN"])), "session forwards baton gated"],
  [
    "a BEGIN of a user who may only read",
    pipeline(["BEGIN"], kinds.query.pipeline),
    "session forwards baton gated movable",
  ],
  ["a BEGIN too long to scan", pipeline([`BEGIN ${" ".repeat(70_000)}`]), "session forwards never gated movable"],
  ["a write before a BEGIN", pipeline([insert, "BEGIN"]), "session forwards never gated movable"],
  ["a write before a BEGIN, with a key", keyed(pipeline([insert, "BEGIN"])), "nowhere forwards never gated"],
  ["PRAGMA optimize before a BEGIN", pipeline(["PRAGMA optimize", "BEGIN"]), "session forwards never gated movable"],
  ["the same with a key", keyed(pipeline(["PRAGMA optimize", "BEGIN"])), "session forwards baton gated"],
  ["a temporary table", pipeline(["CREATE TEMP TABLE u(x)"]), "session forwards never gated movable"],
  ["a request that has moved", forSession(pipeline(["BEGIN"])), "session forwards never gated movable"],
  ["a COMMIT", pipeline(["COMMIT"], kinds.request.pipeline, baton), "session forwards baton movable"],
  ["a query with tx", continuation, "session forwards baton"],
])("the plan of %s", (_, request, expected) => {
  const { place, onFollower, retry, isGated, mayMove } = planOf(request);
  const flags = [...(isGated ? ["gated"] : []), ...(mayMove ? ["movable"] : [])];
  expect([place, onFollower, retry, ...flags].join(" ")).toBe(expected);
});

test("a write before a BEGIN may arrive again only from a follower that has not ruled out a retry", () => {
  const own = pipeline([insert, "BEGIN"]);
  const forwarded = { ...own, isForwarded: true };
  const { summary } = planOf(own);
  const requests = [own, forwarded, forSession(forwarded)];
  expect(requests.map((request) => mayArriveAgain(request, summary))).toEqual([false, true, false]);
});
