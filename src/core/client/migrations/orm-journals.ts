/**
 * Finds the steps that Drizzle or Prisma has applied. A row identifies a step by its name, the SHA-256 of its file, or the time at which it
 * was generated. Rows that identify none may have been removed, or replaced by steps without a row, as after a squash. Only the user
 * knows, so no baseline is advised then. One is accepted if it counts at least one such step, and at most one for each such row.
 */
import { hexOf } from "../../base/mod.ts";
import { stemOf } from "./journals.ts";
import { type KnownStep, labelOf } from "./known-steps.ts";
import { type MigrationTarget, readRows } from "./target.ts";

export const ormTables = ["__drizzle_migrations", "_prisma_migrations"];

export type State = "applied" | "failed" | "absent";
type Row = Readonly<Record<string, unknown>>;
type Rule = (row: Row, step: KnownStep & { readonly hashes: readonly string[] }) => boolean;

const isFinished = (row: Row): boolean => row.finished_at !== null;
const nameOf = (row: Row): unknown => row.name ?? row.migration_name;
const secondOf = (step: KnownStep): string | undefined => /^\d{14}/.exec(stemOf(step.name ?? ""))?.[0];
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

export interface OrmComparison {
  readonly states: readonly State[];
  readonly certainCount: number;
  /** The refusal, if steps without a row may replace rows without a step. */
  readonly doubt: string | null;
  /** Whether the baseline is plausible. These tools always require one. */
  readonly accepts: boolean;
}

export async function compareWithOrm(
  target: MigrationTarget,
  table: string,
  steps: readonly KnownStep[],
  baseline = -1,
): Promise<OrmComparison> {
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
  // The first step sums up whatever the tool recorded before it.
  const start = unique.findIndex((row) => pairs.get(row) === 0);
  const unknown = unique.filter((row, at) => at > start && isFinished(row) && !pairs.has(row));
  const unmatched = steps.filter((_, at) => states[at] === "absent");
  // An edited step without a time can't be recognized, so each row may well have a step of its own.
  const hasTimes = steps.some((step) => step.createdMs ?? secondOf(step));
  const replacingMin = Math.min(unknown.length, unmatched.length, hasTimes ? 1 : Infinity);
  const replacing = unmatched.filter(({ number }) => number <= baseline).length;
  const coversApplied = baseline >= certainCount && !states.slice(0, baseline).includes("failed");
  const accepts = coversApplied && replacing >= replacingMin && replacing <= unknown.length;
  const doubt =
    `${table} records ${unknown.map((row) => nameOf(row) ?? row.created_at).join(", ")}, which no step matches, but not ` +
    `${unmatched.map(labelOf).join(", ")}: pass -repair with the number of steps that it has had, ` +
    "or 0 if these steps are all new";
  while (states.at(-1) === "absent") states.pop();
  return { states, certainCount, doubt: replacingMin > 0 ? doubt : null, accepts };
}
