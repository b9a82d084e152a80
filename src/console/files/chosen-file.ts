/** A file that somebody has dropped or chosen. */
import { signal } from "@preact/signals";
import { may } from "../client/session.ts";
import { go } from "../state/address.ts";
import { complain } from "../state/notice.ts";

export interface Backup {
  readonly file: File;
  readonly kind: "database" | "compressed" | "sql";
}

/** A CSV or Excel file that waits to be imported. */
export const importedFile = signal<File | null>(null);

/** A backup that waits to be restored. */
export const backupFile = signal<Backup | null>(null);

/** Browsers number a second download as `orders.csv (1).gz`. */
const gzippedTable = /\.(?:csv|tsv|json|ndjson|jsonl|xlsx)(?: ?\(\d+\))?\.gz$/i;

export const isGzip = async (file: File): Promise<boolean> => (await startOf(file)).startsWith("\x1f\x8b");

const startOf = async (file: File): Promise<string> =>
  String.fromCharCode(...new Uint8Array(await file.slice(0, 15).arrayBuffer()));

async function backupKind(file: File): Promise<Backup["kind"] | null> {
  if ((await startOf(file)) === "SQLite format 3") return "database";
  if (await isGzip(file)) return gzippedTable.test(file.name) ? null : "compressed";
  return /\.sql$/i.test(file.name) ? "sql" : null;
}

async function sort(file: File, fallback: Backup["kind"] | null): Promise<void> {
  const kind = (await backupKind(file)) ?? fallback;
  const permission = kind === null ? "execute" : "load";
  if (!may(permission)) throw new Error(`${file.name} needs the permission “${permission}”, which you don't have.`);
  if (kind === null) importedFile.value = file;
  else {
    backupFile.value = { file, kind };
    go("#cluster");
  }
}

/** Leads to the import of a table, or for a backup to the cluster's page. */
export const takeFile = (file: File): void => void sort(file, null).catch(complain);

export const takeBackup = (file: File): void => void sort(file, "sql").catch(complain);
