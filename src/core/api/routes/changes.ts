import { type LogIndex, logIndex } from "../../base/mod.ts";
import { interleave } from "../../base/streams/mod.ts";
import { choiceOf } from "../../sql/results/mod.ts";
import { type ApiHandler, commaList, send, textError } from "../http/mod.ts";
import { eventTermsOf, sendEvents } from "./event-response.ts";
import { watchQueries } from "./watch.ts";

/** `/db/changes`: every committed change of a row, in order. With `q` also live queries, since browsers have few connections. */
export const changes: ApiHandler = async (c) => {
  const { service, caller, target, parameters } = c.var;
  const search = new URLSearchParams(target.rawQuery ?? "");
  const since = indexOf(search.get("since"));
  if (since === "invalid") return send(c, textError(400, "since is not the index of a log entry"));
  const tables = commaList(search.getAll("tables").join());
  const terms = eventTermsOf(c);
  const reply = await service.changes(
    {
      ...terms,
      ...choiceOf(parameters.terms.query.options),
      since,
      tables: tables.length === 0 ? null : tables,
      rowIdsOnly: search.has("row_ids_only"),
      exact: search.has("exact"),
    },
    caller,
  );
  if (reply.type !== "stream" || !search.has("q")) return sendEvents(c, reply, terms);
  const results = await watchQueries(c, { ...terms, lastEventId: null, hasPositions: false });
  if (results.type === "stream")
    return sendEvents(c, { ...reply, body: interleave([reply.body, results.body]) }, terms);
  await reply.body.cancel();
  return sendEvents(c, results, terms);
};

/** Null: the parameter is missing. */
function indexOf(text: string | null): LogIndex | "invalid" | null {
  if (text === null) return null;
  return /^\d{1,15}$/.test(text) ? logIndex(Number(text)) : "invalid";
}
