import { internalOptions, OwnSql } from "../../service/mod.ts";
import { choiceOf, missingPartWarning, plainOptions, schemaProbes, warningOf } from "../../sql/results/mod.ts";
import type { RouteContext } from "../http/mod.ts";

/** Enough for about 5,000 tables. */
const probesMax = 20_000;

/** Asks the leader what the schema needs but lacks after a load of SQL text. The load is committed, so a check that fails only returns null. */
export async function loadWarning({ service, parameters, caller }: RouteContext): Promise<string | null> {
  const { options, timeoutMs } = parameters.requestOptions.load;
  const requestOptions = internalOptions("weak", { ...plainOptions, ...choiceOf(options) }, timeoutMs);
  const own = new OwnSql(service, caller);
  const probes = await own.query<readonly [string, string]>([`${schemaProbes} LIMIT ${probesMax}`], requestOptions);
  if (!probes.ok || probes.value.length === 0) return null;
  const errors = await own.prepareErrors(
    probes.value.map(([, sql]) => sql),
    requestOptions,
  );
  if (!errors.ok) return null;
  return warningOf(probes.value.flatMap(([label], at) => missingPartWarning(label, errors.value[at] ?? "")));
}
