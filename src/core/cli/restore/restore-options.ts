import { parseRestoreTarget, type RestoreTarget } from "../../backup/log/mod.ts";
import { databaseNameError, done, failed, type Outcome } from "../../base/mod.ts";
import { bool, type ParsedFlags, string } from "../../config/mod.ts";

/** Flags of `quolite restore`. Those that `litestream restore` has, too, are named alike. */
export const restoreOptions = {
  d: string("", "NAME", "The same as -database."),
  database: string("", "NAME", "Restore only this named database, as an ordinary SQLite file."),
  force: bool(false, "Replace FILE if it exists."),
  identity: string("", "FILE", "File with age private keys for an encrypted backup. Can be repeated."),
  "if-db-not-exists": bool(false, "If FILE exists, do nothing and exit with 0."),
  "if-replica-exists": bool(false, "If the replica has no files yet, do nothing and exit with 0."),
  list: bool(false, "Only list the states that can be restored."),
  o: string("", "FILE", "File to write."),
  timestamp: string("", "TIME", "Restore the newest state before this time, such as 2026-01-31T09:30:00Z."),
  txid: string("", "TXID", "Restore the state with this number of 16 hexadecimal digits. -list shows them."),
  verify: bool(
    false,
    "Only check that the backup can be restored. URL may also be the configuration file of -auto-backup.",
  ),
};

export interface RestoreCommand {
  readonly url: string;
  readonly target: RestoreTarget;
  /** Path of the new file. Null: only list the states, or verify one. */
  readonly output: string | null;
  readonly replaces: boolean;
  readonly skipsExisting: boolean;
  readonly allowsNoReplica: boolean;
  /** Absent: the whole file, with all named databases. */
  readonly database?: string;
  /** Paths of the private keys. */
  readonly identityFiles: readonly string[];
  /** Whether to restore into a temporary file and check it. `url` may then be the path of an `-auto-backup` file. */
  readonly verifies: boolean;
}

/** Tells a replica's URL from the path of a file. */
export const isUrl = (source: string): boolean => source.includes("://");

/** Checks the flags against each other. */
export function restoreCommand({ values, given, rest }: ParsedFlags<typeof restoreOptions>): Outcome<RestoreCommand> {
  const [url, ...excess] = rest;
  const { force: replaces, list, o, timestamp, txid, verify: verifies } = values;
  const { "if-db-not-exists": skipsExisting, "if-replica-exists": allowsNoReplica } = values;
  const identityFiles = (given.get("identity") ?? []).filter(Boolean);
  const d = values.database || values.d;
  if (url === undefined)
    return failed("the replica's URL is missing: s3://BUCKET/PREFIX, gs://…, sftp://… or file:///DIR");
  if (excess.length > 0) return failed(`expected the URL to come last, found more arguments: ${excess.join(" ")}`);
  if (/AGE-SECRET-KEY-/.test(identityFiles.join())) return failed("-identity must be the path of a file, not a key");
  if (timestamp !== "" && txid !== "") return failed("-timestamp and -txid can't be used together");
  if (list && o !== "") return failed("-list writes no file, so it can't be used with -o");
  if (verifies && (list || o !== "" || d !== ""))
    return failed("-verify checks all databases and keeps no file, so it can't be used with -o, -d or -list");
  if (verifies && !isUrl(url) && (timestamp || txid) !== "")
    return failed("-timestamp and -txid need a replica's URL, not the configuration file of -auto-backup");
  if (!list && !verifies && o === "") return failed("-o FILE is missing");
  if ((skipsExisting || allowsNoReplica) && o === "")
    return failed("-if-db-not-exists and -if-replica-exists need -o FILE");
  if (list && d !== "") return failed("-list shows the states of all databases, so it can't be used with -d");
  const nameError = d === "" ? null : databaseNameError(d);
  if (nameError !== null) return failed(nameError);
  const text = timestamp || txid;
  const target = text === "" ? done({ type: "newest" } as const) : parseRestoreTarget(text);
  if (!target.ok) return target;
  const type = timestamp === "" ? "txid" : "time";
  if (text !== "" && target.value.type !== type)
    return failed(
      `"${text}" is a ${target.value.type === "time" ? "time" : "TXID"}: use ${type === "txid" ? "-timestamp" : "-txid"}`,
    );
  return done({
    url,
    target: target.value,
    output: o || null,
    replaces,
    skipsExisting,
    allowsNoReplica,
    identityFiles,
    verifies,
    ...(d === "" ? {} : { database: d }),
  });
}
