import { done, failed, type Outcome, parseGoTime } from "../../base/mod.ts";
import { parseTxid, type Txid, txidText } from "../../storage/ltx/mod.ts";

/** The state of a replica that is to be restored. */
export type RestoreTarget =
  | { readonly type: "newest" }
  | { readonly type: "txid"; readonly txid: Txid }
  /** The newest state before this Unix time. */
  | { readonly type: "time"; readonly timeMs: number };

/** Spells a restore point in one way, without spaces. Returns null for the newest state. */
export function restoreTargetText(target: RestoreTarget): string | null {
  if (target.type === "newest") return null;
  return target.type === "txid" ? txidText(target.txid) : new Date(target.timeMs).toISOString();
}

const time =
  /^(\d{4})-(\d\d)-(\d\d)[T ]((?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.\d+)?) ?(?:Z|UTC|([-+]\d\d)(?::?(\d\d))?)$/i;

/** Parses a TXID of 16 hexadecimal digits, or a time with its zone, as RFC 3339, PostgreSQL or git write it. */
export function parseRestoreTarget(text: string): Outcome<RestoreTarget> {
  const txid = parseTxid(text);
  if (txid !== null) return done({ type: "txid", txid });
  const [, year, month, day, clock, hours = "+00", minutes = "00"] = time.exec(text) ?? [];
  const timeMs = parseGoTime(`${year}-${month}-${day}T${clock}${hours}:${minutes}`);
  if (timeMs !== null) return done({ type: "time", timeMs });
  if (time.test(`${text}Z`)) return failed(`expected a time zone after "${text}", such as Z or +01`);
  return failed(`expected a time like 2026-01-31T09:30:00Z or a TXID of 16 hexadecimal digits, found "${text}"`);
}
