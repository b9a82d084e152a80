/** A file that somebody has dropped or chosen. */
import { signal } from "@preact/signals";
import { codeOf, semicolonAt } from "../../core/sql/words/mod.ts";
import { may } from "../client/session.ts";
import type { BackupKind } from "../cluster/backup-texts.ts";
import { go } from "../state/address.ts";
import { complain } from "../state/notice.ts";
import { importedFile } from "./imported-file.ts";

export interface Backup {
  readonly file: File;
  readonly kind: BackupKind;
}

/** A backup that waits to be restored. */
export const backupFile = signal<Backup | null>(null);

/** Browsers number a second download as `orders.csv (1).gz`. */
const gzippedTable = /\.(?:csv|tsv|json|ndjson|jsonl|xlsx)(?: ?\(\d+\))?\.gz$/i;

/** How quolite and `sqlite3` begin a dump. */
const dumpCode = "pragma foreign_keys = off ; begin transaction ;";
const headBytes = 256;

/** Returns the first bytes, one character for each. */
const headOf = async (content: Blob): Promise<string> =>
  String.fromCharCode(...new Uint8Array(await content.slice(0, headBytes).arrayBuffer()));

/** Returns the offset after the statement that begins a dump's transaction, or undefined if this is no dump. */
function dumpStartOf(head: string): number | undefined {
  const end = semicolonAt(head, semicolonAt(head, 0) + 1) + 1;
  return codeOf(head.slice(0, end)) === dumpCode ? end : undefined;
}

export const isGzip = async (file: File): Promise<boolean> => (await headOf(file)).startsWith("\x1f\x8b");

/** Returns the content of a file that may be gzipped. It may end anywhere after `wantedBytes`. */
async function unpacked(file: File, wantedBytes = Number.POSITIVE_INFINITY): Promise<Blob> {
  if (!(await isGzip(file))) return file;
  const reader = file.stream().pipeThrough(new DecompressionStream("gzip")).getReader();
  const parts: Blob[] = [];
  for (let bytes = 0; bytes < wantedBytes;) {
    const { value } = await reader.read().catch(() => {
      throw new Error(`${file.name} is damaged or incomplete. Download or compress it again.`);
    });
    if (value === undefined) break;
    parts.push(new Blob([value]));
    bytes += value.length;
  }
  reader.cancel().catch(() => undefined);
  return new Blob(parts);
}

/** Returns a dump that begins its transaction with further statements, so that they are undone if it fails. */
export async function dumpWith(file: File, statements: string): Promise<Blob> {
  const dump = await unpacked(file);
  const at = dumpStartOf(await headOf(dump));
  if (at === undefined) throw new Error(`${file.name} has changed. Choose it again.`);
  return new Blob([dump.slice(0, at), statements, dump.slice(at)]);
}

/** Returns null for a file to import. With `isBackup`, the user has chosen the file for a restore. */
async function backupKind(file: File, isBackup: boolean): Promise<BackupKind | null> {
  const isCompressed = await isGzip(file);
  if (isCompressed && !isBackup && gzippedTable.test(file.name)) return null;
  const content = await unpacked(file, headBytes);
  const head = await headOf(content);
  if (head.startsWith("SQLite format 3")) return "database";
  if (dumpStartOf(head) !== undefined) return "dump";
  if (!isBackup && !isCompressed && !/\.sql$/i.test(file.name)) return null;
  if (content.size < headBytes && head.trim() === "") throw new Error(`${file.name} is empty, so nothing was loaded.`);
  return "script";
}

async function sort(file: File, isBackup: boolean): Promise<void> {
  const kind = await backupKind(file, isBackup);
  const permission = kind === null ? "execute" : "load";
  if (!may(permission)) throw new Error(`${file.name} needs the permission “${permission}”, which you don't have.`);
  if (kind === null) importedFile.value = file;
  else {
    backupFile.value = { file, kind };
    go("#cluster");
  }
}

/** Leads to the import of a table, or for a backup to the cluster's page. */
export const takeFile = (file: File): void => void sort(file, false).catch(complain);

export const takeBackup = (file: File): void => void sort(file, true).catch(complain);
