/** `/db/optimize`: refreshes the planner's statistics now. As in rqlite, and unlike `-auto-optimize-int`, it also analyzes small tables. */

import { housekeeper, internalOptions, OwnSql, refusalOf } from "../../service/mod.ts";
import { optionsOf } from "../../sql/results/mod.ts";
import { type ApiHandler, refuse, send, textError } from "../http/mod.ts";

/** SQLite keeps `analysis_limit` in a 32-bit integer. */
const limitMax = 2 ** 31 - 1;
const limitDefault = 1_000;

export const optimize: ApiHandler = async (c) => {
  const { service, parameters, caller } = c.var;
  const text = c.req.query("limit");
  if (text !== undefined && !/^[+-]?\d+$/.test(text)) return send(c, textError(400, "limit is not a valid integer"));
  const limit = text === undefined ? limitDefault : Number(text);
  if (limit < 0 || limit > limitMax)
    return send(c, textError(400, `invalid analysis limit: ${text}: expected 0 to ${limitMax}`));

  const asked = parameters.requestOptions.execute.options;
  const options = optionsOf({ ...asked.target, dbTimeoutMs: asked.limits.dbTimeoutMs });
  // A follower can't forward the statements, because the leader would ask for the permission `execute`.
  const onLeader = { ...internalOptions("weak", options, parameters.timeoutMs), redirect: true };
  const sql = new OwnSql(service, { ...housekeeper, isClosed: () => caller.isClosed() });
  const tables = await sql.analyze(onLeader, limit);
  if (tables.ok) return c.body(`${JSON.stringify({ tables_optimized: tables.value })}\n`);
  if (tables.error.type === "redirect" && !parameters.redirect)
    return send(c, textError(503, "not leader: send this request to the leader, or add the parameter redirect"));
  return refuse(c, refusalOf(tables.error, "FAILED"));
};
