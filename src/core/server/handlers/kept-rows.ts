/** Reads the rejected writes that a database keeps. `outbox-keys.ts` describes their rows. */
import { done, isJsonObject, type Outcome, parseJson } from "../../base/mod.ts";
import type { OwnFailure, OwnSql, RequestOptions } from "../../service/mod.ts";
import { type KeptWrite, outboxKeys } from "../../sql/request/mod.ts";

/** A page ends with the write whose body takes it beyond this size. */
const pageBytesMax = 2 * 1024 * 1024;

export interface KeptRow {
  readonly number: number;
  readonly write: KeptWrite;
  /** Null if it was not kept. */
  readonly body: Uint8Array<ArrayBuffer> | null;
}

/** A copy of a database has the keys without their values. */
const selectOf = (condition: string): string => `SELECT seq, head, total, (
    SELECT hex(group_concat(answer, '' ORDER BY key)) FROM main.sqlite_requests
    WHERE key BETWEEN unhex(printf('fffffffe03%012x0000', kept.seq)) AND unhex(printf('fffffffe03%012xffff', kept.seq))
    AND length(key) = 13
  ) FROM (
    SELECT seq, head, count(*) OVER () AS total, sum(digest) OVER (ORDER BY seq) - digest AS before FROM (
      SELECT seq, digest, CAST(answer AS TEXT) AS head FROM main.sqlite_requests
      WHERE ${condition} AND length(key) = 11 AND answer NOT NULL ORDER BY key LIMIT ?2)
  ) AS kept WHERE before < ${pageBytesMax} ORDER BY seq`;

const pageSql = selectOf("key > unhex(?1) AND key < x'fffffffe02'");
const oneSql = selectOf(
  "key = (SELECT unhex(printf('fffffffe01%012x', seq)) FROM main.sqlite_requests WHERE key = unhex(?1))",
);

type Selected = readonly [number: number, head: string, total: number, body: string];

/** A loaded file may have anything in the rows. */
function keptRowOf([number, head, , body]: Selected): readonly KeptRow[] {
  const parsed = parseJson(head);
  if (!parsed.ok || !isKeptWrite(parsed.value)) return [];
  return [{ number, write: parsed.value, body: body === "" ? null : Uint8Array.fromHex(body) }];
}

const isHash = (value: unknown): boolean => typeof value === "string" && /^[\da-f]{32}$/.test(value);
const isTime = (value: unknown): boolean => typeof value === "number" && !Number.isNaN(new Date(value).getTime());

function isKeptWrite(value: unknown): value is KeptWrite {
  if (!isJsonObject(value) || !isJsonObject(value.origin)) return false;
  const { id, token, code, error, account, addedMs, rejectedMs, format, origin } = value;
  return (
    [id, token, code, error].every((text) => typeof text === "string") &&
    [account, origin.file].every(isHash) &&
    [addedMs ?? 0, rejectedMs].every(isTime) &&
    (format === "json" || format === "single") &&
    (origin.birthMs === null || Number.isSafeInteger(origin.birthMs)) &&
    origin.position === Number(origin.position) >>> 0
  );
}

/** Returns the writes after a number, and the number after which the next page begins, or null. */
export async function readKeptPage(
  sql: OwnSql,
  after: number,
  limit: number,
  options: RequestOptions,
): Promise<Outcome<{ readonly rows: readonly KeptRow[]; readonly next: number | null }, OwnFailure>> {
  const selected = await sql.query<Selected>([pageSql, outboxKeys.kept(after), limit + 1], options);
  if (!selected.ok) return selected;
  const page = selected.value.slice(0, limit);
  const [number = null, , total = 0] = page.at(-1) ?? [];
  return done({ rows: page.flatMap(keptRowOf), next: total > page.length ? number : null });
}

export async function readKept(
  sql: OwnSql,
  id: string,
  options: RequestOptions,
): Promise<Outcome<KeptRow | null, OwnFailure>> {
  const selected = await sql.query<Selected>([oneSql, outboxKeys.keptId(id), 1], options);
  return selected.ok ? done(selected.value.flatMap(keptRowOf)[0] ?? null) : selected;
}
