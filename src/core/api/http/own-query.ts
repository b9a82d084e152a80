import type { Reply } from "../../service/mod.ts";
import { choiceOf, plainOptions } from "../../sql/results/mod.ts";
import type { RouteContext } from "./context.ts";

export type OwnRow = readonly (string | number | null)[];
/** A reply without results. */
export type NoResults = Exclude<Reply, { type: "json" | "stream" }>;

/** Runs an internal query with the request's consistency level and database. If the query fails, the result is a 500. */
export async function ownQuery(
  sql: string,
  dbTimeoutMs: number,
  { service, parameters, caller }: RouteContext,
): Promise<readonly OwnRow[] | NoResults> {
  const { query } = parameters.requestOptions;
  const requestOptions = { ...query, options: { ...plainOptions, ...choiceOf(query.options), dbTimeoutMs } };
  const body = new TextEncoder().encode(sql);
  const reply = await service.submit({ endpoint: "query", format: "text", body, requestOptions }, caller);
  if (reply.type !== "json" && reply.type !== "stream") return reply;
  const response: { results: { values?: OwnRow[]; error?: string }[]; error?: string } = JSON.parse(
    await new Response(reply.body).text(),
  );
  const [result] = response.results;
  if (response.error !== undefined) return { type: "error", message: response.error };
  return result?.error === undefined ? (result?.values ?? []) : { type: "text", status: 500, message: result.error };
}
