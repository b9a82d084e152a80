import { choiceOf } from "../../sql/results/mod.ts";
import {
  type ApiContext,
  type ApiHandler,
  beginsAsSqlite,
  bodyFaultAnswer,
  contentTypes,
  emptyEnvelope,
  fileWarning,
  refuse,
  send,
  servedBy,
  submit,
  textError,
  type Unpacked,
  unpack,
  useStream,
  wrappedFileError,
} from "../http/mod.ts";

/** One byte more than the text with which every SQLite file begins. */
const headBytes = 14;

/** `/db/load`: loads a SQLite file or runs SQL text, compressed or not. Only the content decides which. */
export const load: ApiHandler = async (c) => {
  const { config, bodyMemory } = c.var;
  const unpacked = await unpack(c.req.raw.body, headBytes, bodyMemory);
  if (!unpacked.ok) return send(c, bodyFaultAnswer(unpacked.error, config));
  const response = await loadUnpacked(c, unpacked.value);
  return unpacked.value.isDamaged() ? send(c, bodyFaultAnswer("damaged", config)) : response;
};

async function loadUnpacked(c: ApiContext, { head, body }: Unpacked): Promise<Response> {
  const { config, bodyMemory } = c.var;
  if (head.length >= headBytes && beginsAsSqlite(head)) return loadFile(c, body);
  const wrapped = wrappedFileError(head);
  if (wrapped !== null) {
    body.cancel().catch(() => undefined);
    return send(c, textError(400, wrapped));
  }
  // SQL text becomes one log entry. So it has to fit into memory.
  return useStream(
    body,
    config.bodyBytesMax,
    bodyMemory,
    c.var.parameters.database,
    async (sql) => {
      if (!sql.ok) return send(c, bodyFaultAnswer(sql.error, config));
      // rqlite sends this JSON as text.
      c.header("Content-Type", contentTypes.text);
      return send(c, await submit("load", "text", sql.value, c.var));
    },
    Number(c.req.header("content-length") ?? 0),
  );
}

async function loadFile(c: ApiContext, body: ReadableStream<Uint8Array>): Promise<Response> {
  const { service, config, parameters, caller } = c.var;
  const { timeoutMs, redirect, timings, pretty } = parameters;
  const startedMs = config.clock.monotonicMs();
  const choice = choiceOf(parameters.terms.load.options);
  const reply = await service.loadFile({ ...choice, timeoutMs, redirect }, body, caller);
  switch (reply.type) {
    case "done": {
      const elapsedMs = timings ? config.clock.monotonicMs() - startedMs : null;
      c.header("Content-Type", contentTypes.text);
      return c.body(emptyEnvelope(null, elapsedMs, pretty), 200, {
        ...servedBy(reply.servedBy),
        ...fileWarning(reply.warning),
      });
    }
    case "no-leader":
      config.metrics.http.leader_not_found++;
      return send(c, textError(500, "store not ready")); // 500 in rqlite too, not 503.
    default:
      return refuse(c, reply, { status: 500, message: "store not open" });
  }
}
