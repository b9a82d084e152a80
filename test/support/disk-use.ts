/** The disk's own speed, and large databases to measure with. */
import { spawnSync } from "node:child_process";
import { closeSync, existsSync, fdatasyncSync, openSync, readFileSync, rmSync, statSync, writeSync } from "node:fs";
import { join } from "node:path";

/** Returns how many times a second 512 bytes can be overwritten and synced with `fdatasync`. */
export function syncsPerSecond(folder: string, seconds: number): number {
  const path = join(folder, "sync-probe");
  const sizeBytes = 16 * 1024 * 1024;
  const file = openSync(path, "w+");
  try {
    writeSync(file, Buffer.alloc(sizeBytes), 0, sizeBytes, 0);
    fdatasyncSync(file);
    const block = Buffer.alloc(512, 7);
    const startedMs = performance.now();
    let syncs = 0;
    while (performance.now() - startedMs < seconds * 1000) {
      writeSync(file, block, 0, block.length, (syncs * block.length) % sizeBytes);
      fdatasyncSync(file);
      syncs++;
    }
    return syncs / ((performance.now() - startedMs) / 1000);
  } finally {
    closeSync(file);
    rmSync(path);
  }
}

/**
 * Returns the bytes written to a folder's device by all processes, or 0 if the system does not report them. The counter
 * of a single process, `write_bytes`, is no use: it counts a whole page-cache folio for 512 bytes.
 */
export function deviceWrittenBytes(folder: string): number {
  const stats = "/proc/diskstats";
  if (!existsSync(stats)) return 0;
  const { dev } = statSync(folder);
  const [major, minor] = [(dev >> 8) & 0xfff, (dev & 0xff) | ((dev >> 12) & 0xfff00)];
  const sectors = readFileSync(stats, "utf8")
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .find((fields) => Number(fields[0]) === major && Number(fields[1]) === minor)?.[9];
  return Number(sectors ?? 0) * 512;
}

export const bigRows = 4_000_000;

/** Rows of about 100 bytes. 4 million of them make a database of 430 MB. */
export const bigTableSql = `CREATE TABLE big(id INTEGER PRIMARY KEY, name TEXT, payload TEXT);
INSERT INTO big SELECT value, 'name ' || value, substr('${"payload ".repeat(10)}', 1, 70 + value % 10)
  FROM generate_series(1, ${bigRows});`;

export const hasSqlite3: boolean = spawnSync("sqlite3", ["--version"], { stdio: "ignore" }).error === undefined;

/** Creates the large database with the system's `sqlite3`. */
export function makeBigDatabase(path: string): void {
  rmSync(path, { force: true });
  const pragmas = "PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF;";
  const made = spawnSync("sqlite3", [path, `${pragmas}\n${bigTableSql}`], { encoding: "utf8" });
  if (made.status !== 0) throw new Error(`sqlite3 could not make ${path}: ${made.stderr}`);
}
