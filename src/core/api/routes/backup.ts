import { gzip } from "../../base/streams/mod.ts";
import { choiceOf } from "../../sql/results/mod.ts";
import { type ApiHandler, contentTypes, refuse, send, servedBy, textError } from "../http/mod.ts";

/** `/db/backup`: streams the database, as a file or as SQL text. */
export const backup: ApiHandler = async (c) => {
  const { service, parameters, caller } = c.var;
  const { format, vacuum, tables, noleader, timeoutMs, redirect, compress } = parameters;
  if (vacuum && format !== "binary") return send(c, textError(400, "invalid backup format"));
  const choice = choiceOf(parameters.terms.query.options);
  const reply = await service.backup({ ...choice, format, vacuum, tables, noleader, timeoutMs, redirect }, caller);
  if (reply.type !== "stream") return refuse(c, reply, { status: 500, message: "store not open" });
  c.header("Content-Type", format === "sql" ? contentTypes.sql : contentTypes.binary);
  return c.body(compress ? gzip(reply.body) : reply.body, 200, servedBy(reply.servedBy));
};
