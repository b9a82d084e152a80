import { internalOptions, OwnSql, type Reply } from "../../service/mod.ts";
import { missingPartWarning, optionsOf, schemaProbes, warningOf } from "../../sql/results/mod.ts";
import { wordFinder } from "../../sql/words/mod.ts";
import type { RouteContext } from "../http/mod.ts";

/** Enough for about 5,000 tables. */
const probesMax = 20_000;
/** Nested views can take a second each to prepare. */
const dbTimeoutMs = 5_000;
/** A small schema can have a huge answer, because each probe repeats names. */
const answerBytesMax = 16 * 1024 * 1024;
/** The main thread reads no longer SQL. */
const scannedBytesMax = 64 * 1024;
const definesObjects = wordFinder(["create", "alter", "sqlite_schema", "sqlite_master"], "name");

/** Returns false for a small load that only changes rows, which would take far less time than a check of the whole schema. */
export const needsCheck = (sql: Uint8Array): boolean =>
  sql.length > scannedBytesMax || definesObjects(new TextDecoder().decode(sql));

function limited(reply: Reply): Reply {
  if (reply.type !== "stream") return reply;
  let bytes = 0;
  const limit = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, controller) {
      bytes += chunk.length;
      if (bytes > answerBytesMax) controller.error(new Error("the answer is too long"));
      else controller.enqueue(chunk);
    },
  });
  return { ...reply, body: reply.body.pipeThrough(limit) };
}

/** Asks the leader what the schema needs but lacks after a load of SQL text. The load is committed, so a check that fails only returns null. */
export async function loadWarning({ service, parameters, caller }: RouteContext): Promise<string | null> {
  const { options, timeoutMs } = parameters.requestOptions.load;
  const requestOptions = internalOptions("weak", optionsOf({ ...options.target, dbTimeoutMs }), timeoutMs);
  const own = new OwnSql({ submit: async (call) => limited(await service.submit(call, caller)) });
  const probes = await own.query<readonly [string, string]>([`${schemaProbes} LIMIT ${probesMax}`], requestOptions);
  if (!probes.ok || probes.value.length === 0) return null;
  const errors = await own.prepareErrors(
    probes.value.map(([, sql]) => sql),
    requestOptions,
  );
  if (!errors.ok) return null;
  return warningOf(probes.value.flatMap(([label], at) => missingPartWarning(label, errors.value[at] ?? "")));
}
