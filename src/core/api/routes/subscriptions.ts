/** Routes that keep a response open and send events: live queries and change streams. */
import type { Permission } from "../../auth/mod.ts";
import { done, failed, type LogIndex, logIndex, type Outcome, parseGoDuration, protocolTexts } from "../../base/mod.ts";
import { interleave } from "../../base/streams/mod.ts";
import type { EventsCall, EventsReply, WatchCall } from "../../service/mod.ts";
import { optionsOf, refusal, turnedOn } from "../../sql/results/mod.ts";
import {
  type ApiContext,
  type ApiHandler,
  authorize,
  commaList,
  contentTypes,
  refuse,
  send,
  textError,
  untilRevoked,
} from "../http/mod.ts";

export const asksForEvents = (c: ApiContext): boolean =>
  /text\/event-stream|application\/x-ndjson/.test(c.req.header("Accept") ?? "");

/** Returns the options that all event streams have in common. */
export function eventsCallOf(c: ApiContext, permission: Permission = "query"): EventsCall {
  const { caller, config, parameters } = c.var;
  return {
    format: c.req.header("Accept")?.includes("application/x-ndjson") === true ? "ndjson" : "sse",
    lastEventId: c.req.header("Last-Event-ID") || null,
    async isAllowed() {
      const decision = await authorize(caller, [permission], config, parameters);
      if (typeof decision === "string") return decision === "allow";
      // The token's rules may have changed.
      if (decision.tableRules !== parameters.requestOptions.query.options.target.tableRules) return false;
      return permission === "query" && (decision.database ?? parameters.database) === parameters.database;
    },
  };
}

/**
 * Sends an event stream that proxies must not buffer. Browsers don't reconnect after an error status, so a temporary refusal is sent as
 * a stream that ends immediately.
 */
export function sendEvents(
  c: ApiContext,
  reply: EventsReply,
  { format }: EventsCall,
  permission: Permission = "query",
): Response {
  const isFinal = reply.type === "text" && (reply.status < 500 || reply.status === 501);
  if (reply.type !== "stream" && (isFinal || format === "ndjson")) return refuse(c, reply);
  const body = reply.type === "stream" ? untilRevoked(reply.body, c.var, permission, deniedEvents[format]) : null;
  return c.body(body ?? endOf(reply.type === "text" ? reply.message : protocolTexts.notOpen), 200, {
    "Content-Type": contentTypes[format],
    // Compressing proxies buffer events unless `no-transform` forbids compression.
    "Cache-Control": "no-store, no-transform",
    "X-Accel-Buffering": "no",
  });
}

const denied = '"reason":"denied","message":"the token is no longer valid, or its rights have changed"';
const deniedEvents = { sse: `event: end\ndata: {${denied}}\n\n`, ndjson: `{"type":"end",${denied}}\n` };
const endOf = (message: string): string =>
  `retry: 1000\n\nevent: end\ndata: ${JSON.stringify({ reason: "unavailable", message })}\n\n`;

const queriesMax = 20;
const intervalMsDefault = 100;
const intervalMsMin = 10;
const refreshMsMin = 1_000;

/** `/db/watch`: the results of queries, now and whenever a commit has changed them. */
export const watch: ApiHandler = async (c) => {
  const requestOptions = eventsCallOf(c);
  return sendEvents(c, await watchQueries(c, { ...requestOptions, hasPositions: true }), requestOptions);
};

/** Opens the stream for the request's queries. */
async function watchQueries(
  c: ApiContext,
  requestOptions: EventsCall & Pick<WatchCall, "hasPositions">,
): Promise<EventsReply> {
  const { service, caller, target, parameters } = c.var;
  const invalid = (message: string): EventsReply => refusal("INVALID_REQUEST", message);
  const search = new URLSearchParams(target.rawQuery ?? "");
  const queries = search.getAll("q");
  if (queries.length === 0) return invalid("the parameter q with a query is missing");
  if (queries.length > queriesMax) return invalid(`more than ${queriesMax} queries`);
  const interval = durationOf(search, "interval", intervalMsMin);
  if (!interval.ok) return invalid(interval.error);
  const refresh = durationOf(search, "refresh", refreshMsMin);
  if (!refresh.ok) return invalid(refresh.error);
  const asked = parameters.requestOptions.query.options;
  const fixed = { isStrict: true, pretty: false, timings: false, raftIndex: false };
  const options = optionsOf({
    ...asked.output,
    ...asked.target,
    ...asked.limits,
    ...fixed,
    settings: turnedOn(parameters.pragmas),
  });
  return service.watch(
    {
      ...requestOptions,
      queries,
      options,
      patch: search.has("patch"),
      intervalMs: interval.value ?? intervalMsDefault,
      refreshMs: refresh.value,
    },
    caller,
  );
}

/** Null: the parameter is missing. */
function durationOf(search: URLSearchParams, name: string, msMin: number): Outcome<number | null> {
  const text = search.get(name);
  if (text === null) return done(null);
  const duration = parseGoDuration(text);
  if (!duration.ok) return failed(`${name} is not a valid duration`);
  const ms = Number(duration.value) / 1e6;
  return ms < msMin ? failed(`${name} must be at least ${msMin}ms`) : done(ms);
}

/** `/db/changes`: every committed change of a row, in order. With `q` also live queries, since browsers have few connections. */
export const changes: ApiHandler = async (c) => {
  const { service, caller, target, parameters } = c.var;
  const search = new URLSearchParams(target.rawQuery ?? "");
  const since = indexOf(search.get("since"));
  if (since === "invalid") return send(c, textError(400, "since is not the index of a log entry"));
  const tables = commaList(search.getAll("tables").join());
  const requestOptions = eventsCallOf(c);
  const reply = await service.changes(
    {
      ...requestOptions,
      ...parameters.requestOptions.query.options.target,
      since,
      tables: tables.length === 0 ? null : tables,
      rowIdsOnly: search.has("row_ids_only"),
      exact: search.has("exact"),
    },
    caller,
  );
  if (reply.type !== "stream" || !search.has("q")) return sendEvents(c, reply, requestOptions);
  const results = await watchQueries(c, { ...requestOptions, lastEventId: null, hasPositions: false });
  if (results.type === "stream")
    return sendEvents(c, { ...reply, body: interleave([reply.body, results.body]) }, requestOptions);
  await reply.body.cancel();
  return sendEvents(c, results, requestOptions);
};

/** Null: the parameter is missing. */
function indexOf(text: string | null): LogIndex | "invalid" | null {
  if (text === null) return null;
  return /^\d{1,15}$/.test(text) ? logIndex(Number(text)) : "invalid";
}
