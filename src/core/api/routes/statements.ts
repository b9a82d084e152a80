/** Routes that run or describe SQL statements. */

import { actionsOn } from "../../base/mod.ts";
import type { HttpRequest } from "../../ports/mod.ts";
import type { Caller, OwnRow } from "../../service/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { beginSql, tokenOf } from "../../sql/request/mod.ts";
import { ownerFinder } from "../../sql/sqlite/mod.ts";
import { quotedName, quotedText, wholeSchema } from "../../sql/words/mod.ts";
import {
  type Api,
  type ApiContext,
  type ApiHandler,
  type ApiResponse,
  admit,
  type Bytes,
  bodyFormat,
  deniedResponse,
  enqueueBody,
  invalidBodyResponse,
  ownQuery,
  type RouteContext,
  refuse,
  runVerb,
  send,
  statementResponse,
  submit,
  submitBody,
  textError,
  useBody,
} from "../http/mod.ts";
import type { FastPathRoute } from "./route.ts";

/** `/db/execute`: statements that write. */
export const execute: FastPathRoute = {
  counter: "executions",
  permissions: ["execute"],
  isInDatabase: true,
  keepsTableRules: true,
  respond(request, context) {
    if (context.parameters.queue) return enqueueBody(request, context);
    return submitBody("execute", bodyFormat(request), request, context);
  },
};

function queryAsJson(request: HttpRequest, context: RouteContext): ApiResponse | Promise<ApiResponse> {
  if (request.method === "POST") return submitBody("query", bodyFormat(request), request, context);
  // Copied, because the service may transfer the bytes to another thread. Without `q`, the statement is empty.
  return submit(kinds.query.text, context.parameters.q?.slice() ?? new Uint8Array(0), context);
}

let files: Promise<typeof import("../files/mod.ts")> | null = null;
/** Each `import()` would resolve the module again, which takes longer than a short export. */
const importFiles = (): Promise<typeof import("../files/mod.ts")> => (files ??= import("../files/mod.ts"));

/** `/db/query`: statements that read. */
export const query: FastPathRoute = {
  counter: "queries",
  permissions: ["query"],
  isInDatabase: true,
  keepsTableRules: true,
  respond(request, context) {
    if (context.parameters.rowFormat === null) return queryAsJson(request, context);
    return importFiles().then(({ exportRows }) => exportRows(context, (exact) => queryAsJson(request, exact)));
  },
};

/** `/db/request`: statements that read and write. Their body is always JSON. */
export const request: FastPathRoute = {
  counter: "requests",
  permissions: ["query", "execute"],
  isInDatabase: true,
  keepsTableRules: true,
  respond: (request, context) => submitBody("request", "json", request, context),
};

const modes = ["deferred", "immediate", "concurrent", "parallel", "readonly"] as const;
const noHeaders = {};

const ownRoute = (respond: (request: HttpRequest, context: RouteContext) => Promise<ApiResponse>): FastPathRoute => ({
  counter: "requests",
  permissions: null,
  respond,
});

/** `/db/transaction`: begins a transaction that stays open between requests. */
export const begin = ownRoute(async (_request, context) => {
  const asked = context.parameters.mode.toLowerCase();
  const mode = modes.find((known) => known === asked);
  if (mode === undefined) return textError(400, "mode must be deferred, immediate, concurrent, parallel or readonly");
  const endpoint = mode === "readonly" ? "query" : "execute";
  const entry = await admit(context, [endpoint]);
  if (!entry.ok) return deniedResponse(entry.error, [endpoint], context.caller);
  const begun = await runVerb(beginSql[mode], null, endpoint, { ...context, parameters: entry.value });
  if (!begun.ok) return begun.error;
  return { status: 200, headers: noHeaders, body: JSON.stringify({ tx: tokenOf(begun.value ?? "") }) };
});

const endRoute = (sql: "COMMIT" | "ROLLBACK"): FastPathRoute =>
  ownRoute(async (_request, context) => {
    const { baton } = context.parameters;
    if (baton === null) return textError(400, "the parameter tx is missing");
    let endpoint: "execute" | "query" = "execute";
    let entry = await admit(context, [endpoint]);
    if (!entry.ok && entry.error === "deny") {
      endpoint = "query";
      entry = await admit(context, [endpoint]);
    }
    if (!entry.ok) return deniedResponse(entry.error, [endpoint], context.caller);
    const ended = await runVerb(sql, baton, endpoint, { ...context, parameters: entry.value });
    return ended.ok ? { status: 200, headers: noHeaders, body: "{}" } : ended.error;
  });

/** `/db/transaction/commit` */
export const commit = endRoute("COMMIT");

/** `/db/transaction/rollback` */
export const rollback = endRoute("ROLLBACK");

/** `/db/sql`: analyses statements without running them. */
export const sql: ApiHandler = async (c) => {
  const { config, parameters, bodyMemory } = c.var;
  if (c.req.method === "GET") {
    if (parameters.q === null) return send(c, textError(400, "query not specified"));
    return analyse(c, "text", parameters.q.slice());
  }
  return useBody(c.req.raw, config.bodyBytesMax, bodyMemory, parameters.database, (body) =>
    body.ok ? analyse(c, "json", body.value) : send(c, invalidBodyResponse(body.error, config)),
  );
};

async function analyse(c: ApiContext, format: "json" | "text", body: Bytes): Promise<Response> {
  const { service, config, parameters, caller } = c.var;
  const { pretty, timings } = parameters;
  const startedMs = config.clock.monotonicMs();
  const choice = parameters.requestOptions.query.options.target;
  const reply = await service.analyse({ format, body, pretty, timings, ...choice }, caller);
  // No node has run anything, so the response names none.
  if (reply.type === "json") return c.body(reply.body);
  return send(c, statementResponse(reply, startedMs, c.var, "query"));
}

const runImport = async (request: Request, context: RouteContext): Promise<ApiResponse> =>
  (await importFiles()).importBody(request, context);

/** `/db/import`: stores a CSV, NDJSON or Excel file in a table. */
export const importFile: ApiHandler = async (c) => send(c, await runImport(c.req.raw, c.var));

/** Imports a file for the embedding application. That is an in-process call, so the rules of `Exchange` don't apply. */
export type ImportAs = (caller: Caller, request: Request) => Promise<ApiResponse>;

export const importWithin =
  ({ service, config, bodyMemory, targets }: Api): ImportAs =>
  async (caller, request) => {
    const target = targets.read(request.url);
    if (!target.parameters.ok) return textError(400, target.parameters.error);
    return runImport(request, { service, config, bodyMemory, caller, target, parameters: target.parameters.value });
  };

/** Timeout for counting the rows or the bytes of one table. */
const countMsMax = 250;
/** No count begins after this time. */
const countsMsMax = 2_000;
/** Minimum size of a row with its cell pointer. It caps the estimate if row IDs have gaps. */
const rowBytesLeast = 6;

/** Lists names and types, and the definitions of virtual tables. */
const listSql = `SELECT name, list.type, iif(list.type = 'virtual', sql, NULL) FROM pragma_table_list AS list JOIN ${wholeSchema} USING (name)
  WHERE schema = 'main' AND quolite_whole_schema.type <> 'trigger' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY name COLLATE NOCASE`;

/** `/db/tables`: tables and views with their numbers of rows, and with `bytes` their sizes. Omits those that a token may not use. */
export const tables: ApiHandler = async (c) => {
  const { parameters, config, target, caller } = c.var;
  const listed = await ownQuery(listSql, 0, c.var);
  if ("type" in listed) return refuse(c, listed);
  const asked = new Set(parameters.tables.map((name) => name.toLowerCase()));
  const withBytes = new URLSearchParams(target.rawQuery ?? "").has("bytes");
  const endMs = config.clock.monotonicMs() + countsMsMax;
  const numberOf = async (sql: string): Promise<OwnRow[number]> => {
    const rows = caller.isClosed() ? [] : await ownQuery(sql, countMsMax, c.var);
    return "type" in rows ? null : (rows[0]?.[0] ?? null);
  };
  const inTime = async (sql: string): Promise<OwnRow[number]> =>
    config.clock.monotonicMs() < endMs ? numberOf(sql) : null;
  const { tableRules } = parameters.requestOptions.query.options.target;
  const visible = tablesOf(listed).filter(
    ({ name }) => tableRules === undefined || actionsOn(tableRules, name).size > 0,
  );
  const reports: object[] = [];
  for (const { name, type, inner } of visible) {
    if (asked.size > 0 && !asked.has(name.toLowerCase())) continue;
    const count = await inTime(`SELECT count(*) FROM ${quotedName(name)}`);
    let rows = count;
    if (type === "table") for (const sql of estimates(name)) rows ??= await numberOf(sql);
    const bytes = withBytes && type !== "view" ? await inTime(bytesSql([name, ...inner])) : null;
    reports.push({ name, type, rows, rows_exact: count !== null, bytes });
  }
  return c.body(JSON.stringify({ tables: reports }, null, parameters.pretty ? 4 : 0));
};

/** Returns the user's tables, each with its shadow tables. SQLite mistakes some user tables for shadow tables because of their names. */
function tablesOf(
  listed: readonly OwnRow[],
): readonly { name: string; type: OwnRow[number]; inner: readonly string[] }[] {
  const suspects = listed.flatMap(([name, type]) => (type === "shadow" ? [String(name)] : []));
  const virtual = listed.flatMap(([name, type, sql]) =>
    type === "virtual" ? [{ name: String(name), sql: String(sql) }] : [],
  );
  const ownerOf = ownerFinder({ isShadowName: () => true }, virtual);
  const byOwner = Map.groupBy(suspects, (name) => ownerOf(name)?.name);
  const all = listed.map(([given, type]) => {
    const name = String(given);
    return { name, type: type === "shadow" ? "table" : (type ?? null), inner: byOwner.get(name) ?? [] };
  });
  const hidden = new Set(all.flatMap(({ inner }) => inner));
  return all.filter(({ name }) => !hidden.has(name));
}

/** Returns queries that estimate the rows: by the range of row IDs, and by the last `ANALYZE`. Either may fail. */
const estimates = (name: string): readonly string[] => [
  `SELECT span FROM (SELECT (SELECT max(_rowid_) FROM ${quotedName(name)}) - (SELECT min(_rowid_) FROM ${quotedName(name)}) + 1 AS span),
    pragma_page_count, pragma_page_size WHERE span <= page_count * page_size / ${rowBytesLeast}`,
  `SELECT max(CAST(stat AS INTEGER)) FROM sqlite_stat1 WHERE tbl = ${quotedText(name)}`,
];

/** Returns a query for the bytes of tables with their indexes. */
const bytesSql = (names: readonly string[]): string =>
  `SELECT sum((SELECT pgsize FROM dbstat('main', 1) WHERE dbstat.name = part.name)) FROM sqlite_schema AS part
    WHERE tbl_name IN (${names.map(quotedText).join(", ")})`;
