import { done, failed, type Outcome } from "../../base/mod.ts";
import { parseTxid, type Txid } from "../../storage/ltx/mod.ts";

/** The state of a replica that is to be restored. */
export type RestoreTarget =
  | { readonly type: "newest" }
  | { readonly type: "txid"; readonly txid: Txid }
  /** The newest state before this Unix time. */
  | { readonly type: "time"; readonly timeMs: number };

const time = /^(\d{4})-(\d\d)-(\d\d)T([01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.\d+)?(?:Z|[-+]\d\d:\d\d)$/i;

/** Parses a TXID of 16 hexadecimal digits, or a time (RFC 3339). */
export function parseRestoreTarget(text: string): Outcome<RestoreTarget> {
  const txid = parseTxid(text);
  if (txid !== null) return done({ type: "txid", txid });
  const [, year, month, day] = (time.exec(text) ?? []).map(Number);
  const timeMs = Date.parse(text);
  // `Date` rolls the 31st of a short month over into the next month.
  const isDay = new Date(Date.UTC(year ?? 0, (month ?? 0) - 1, day)).getUTCDate() === day;
  if (isDay && Number.isFinite(timeMs)) return done({ type: "time", timeMs });
  return failed(`expected a time like 2026-01-31T09:30:00Z or a TXID of 16 hexadecimal digits, found "${text}"`);
}
