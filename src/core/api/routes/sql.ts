import { choiceOf } from "../../sql/results/mod.ts";
import {
  type ApiContext,
  type ApiHandler,
  type Bytes,
  bodyFaultAnswer,
  send,
  statementAnswer,
  textError,
  useBody,
} from "../http/mod.ts";

/** `/db/sql`: analyses statements without running them. */
export const sql: ApiHandler = async (c) => {
  const { config, parameters, bodyMemory } = c.var;
  if (c.req.method === "GET") {
    if (parameters.q === null) return send(c, textError(400, "query not specified"));
    return analyse(c, "text", parameters.q.slice());
  }
  return useBody(c.req.raw, config.bodyBytesMax, bodyMemory, parameters.database, (body) =>
    body.ok ? analyse(c, "json", body.value) : send(c, bodyFaultAnswer(body.error, config)),
  );
};

async function analyse(c: ApiContext, format: "json" | "text", body: Bytes): Promise<Response> {
  const { service, config, parameters, caller } = c.var;
  const { pretty, timings } = parameters;
  const startedMs = config.clock.monotonicMs();
  const choice = choiceOf(parameters.terms.query.options);
  const reply = await service.analyse({ format, body, pretty, timings, ...choice }, caller);
  // No node has run anything, so the answer names none.
  if (reply.type === "json") return c.body(reply.body);
  return send(c, statementAnswer(reply, startedMs, c.var));
}
