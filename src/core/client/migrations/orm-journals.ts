/**
 * Finds the steps that Drizzle or Prisma has applied. A row identifies a step by its name, the SHA-256 of its file, or the time at which it
 * was generated. Rows that identify none stand for edited steps if all rows are in their steps' positions, and those steps have no time
 * that says otherwise. Failing that, they stand at most for the first step, into which they were squashed.
 */
import { hexOf } from "../../base/mod.ts";
import { stemOf } from "./journals.ts";
import type { KnownStep } from "./plan.ts";
import { type MigrationTarget, readRows } from "./target.ts";

export const ormTables = ["__drizzle_migrations", "_prisma_migrations"];

export type State = "applied" | "failed" | "absent";
type Row = Readonly<Record<string, unknown>>;
type Rule = (row: Row, step: KnownStep & { readonly hashes: readonly string[] }) => boolean;

const isFinished = (row: Row): boolean => row.finished_at !== null;
const nameOf = (row: Row): unknown => row.name ?? row.migration_name;
const secondOf = (step?: KnownStep): string | undefined => /^\d{14}/.exec(stemOf(step?.name ?? ""))?.[0];
const hasName: Rule = (row, { name }) => stemOf(`${nameOf(row)}`) === stemOf(name ?? "");
const hasHash: Rule = (row, { hashes }) => hashes.includes(`${row.hash ?? row.checksum}`);
const hasTime: Rule = (row, step) => {
  const date = new Date(Number(row.created_at));
  return step.createdMs ? +date === step.createdMs : `${date.toJSON()}`.replace(/\.\d+|\D/g, "") === secondOf(step);
};
/** Two steps may have the same SQL or the same second, and people change times to reorder steps. */
const rules: readonly Rule[] = [hasName, (row, step) => hasHash(row, step) && hasTime(row, step), hasHash, hasTime];

/** Pages without HTTPS lack Web Crypto, and get an empty text. */
const hashOf = async (text: string): Promise<string> =>
  hexOf(new Uint8Array(await crypto.subtle?.digest("SHA-256", new TextEncoder().encode(text))));

/** A checkout may have changed the line ends. */
const hashesOf = (sql: string): Promise<string[]> =>
  Promise.all(["$&", "\n", "\r\n"].map((lineEnd) => hashOf(sql.replace(/\r?\n/g, lineEnd))));

/** Returns each step's state, and the number of steps up to the last applied one that a row identifies. */
export async function compareWithOrm(
  target: MigrationTarget,
  table: string,
  steps: readonly KnownStep[],
): Promise<{ states: State[]; certainCount: number; hasUnknown: boolean }> {
  const rows = (await readRows<Row>(target, `SELECT * FROM ${table}`)).filter((row) => !row.rolled_back_at);
  // Concurrent runners and further attempts record a step twice.
  const unique = [...new Map(rows.map((row) => [nameOf(row) ?? `${row.created_at} ${row.hash}`, row])).values()];
  const hashed = await Promise.all(steps.map(async (step) => ({ ...step, hashes: await hashesOf(step.sql) })));
  const states = steps.map((): State => "absent");
  const pairs = new Map<Row, number>();
  for (const rule of rules)
    for (const row of unique.filter((one) => !pairs.has(one))) {
      const at = hashed.findIndex((step, index) => states[index] === "absent" && rule(row, step));
      if (at < 0) continue;
      states[at] = isFinished(row) ? "applied" : "failed";
      pairs.set(row, at);
    }
  const certainCount = states.lastIndexOf("applied") + 1;
  const positions = unique.filter(isFinished).map((row) => pairs.get(row));
  const hasUnknown = positions.includes(undefined);
  const mayBeEdited = (at: number): boolean => states[at] === "absent" && !steps[at]?.createdMs && !secondOf(steps[at]);
  if (positions.every((found, at) => (found === undefined ? mayBeEdited(at) : found === at)))
    states.fill("applied", 0, positions.length);
  else if (hasUnknown && states[0] === "absent") states[0] = "applied";
  while (states.at(-1) === "absent") states.pop();
  return { states, certainCount, hasUnknown };
}
