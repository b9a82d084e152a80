/** A node and its backup directory after a disk has lost writes of one or the other. */
import { cpSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { rowsOf } from "../../support/embedded-fleet.ts";
import { open } from "../../support/this-runtime.ts";
import { firstInCi, noneInCi } from "../../support/variants.ts";

vi.setConfig({ testTimeout: 90_000 });
const patient = { timeout: 30_000 };
const statusOf = async (db: Database): Promise<unknown> => (await db.fetch("/status?key=replication")).json();

/** The backup and the stopped node in `data` have the rows "old new", and the node's copy in `image` only has "old". */
async function backedUp(isEncrypted = false) {
  const root = mkdtempSync(join(tmpdir(), "quolite-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const path = (name: string): string => join(root, name);
  const url = pathToFileURL(path("backup")).href;
  const secret = await generateX25519Identity();
  writeFileSync(path("identity"), secret);
  writeFileSync(path("recipients"), await identityToRecipient(secret));
  const lines: string[] = [];
  const node = async (dir: string, options: object): Promise<Database> => {
    const log = (line: string): void => void lines.push(line);
    const db = await open({ dir: path(dir), raftLogSegment: 1_048_576, log, ...options });
    onTestFinished(() => db.close());
    return db;
  };
  const start = (dir: string, options = {}) =>
    node(dir, { replicate: url, ...(isEncrypted && { backupRecipients: path("recipients") }), ...options });
  const restoredRows = async () => rowsOf(await node("drill", { restoreFrom: url, backupIdentity: path("identity") }));
  const filesOf = (level: number) =>
    readdirSync(path(`backup/ltx/${level}`))
      .filter((name) => name.endsWith(".ltx"))
      .map((name) => path(`backup/ltx/${level}/${name}`));
  const db = await start("data");
  await db.exec("CREATE TABLE t(x); INSERT INTO t VALUES('old')");
  await expect.poll(() => filesOf(9), patient).toHaveLength(1);
  cpSync(path("data"), path("image"), { recursive: true, filter: (file) => !/lock$|spare-|reserve/.test(file) });
  await db.execute("INSERT INTO t VALUES('new')");
  await db.close();
  return { path, url, lines, start, restoredRows, filesOf };
}

test.each([
  ["a plain file", false, 0],
  ...noneInCi([["an encrypted file", true, 0]] as const),
  ["the end of an encrypted file", true, -16],
] as const)("a restore succeeds after the node has found zeros in place of %s", async (_, isEncrypted, from) => {
  const { lines, start, restoredRows, filesOf } = await backedUp(isEncrypted);
  const newest = filesOf(0).at(-1) ?? "";
  writeFileSync(newest, readFileSync(newest).fill(0, from && readFileSync(newest).length + from));
  const db = await start("data");
  await expect.poll(() => lines.join("\n"), patient).toMatch(/\.ltx is damaged.*can be restored again/s);
  expect(await statusOf(db)).toMatchObject({ damaged_files: 1, failures: 1 });
  expect(await restoredRows()).toBe("old new");
});

test.each(
  firstInCi([
    ["the backup's", "old new later"],
    ["this cluster's", "old later"],
  ]),
)("a node that is behind its backup resumes uploads after the steps to keep %s data", async (whose, rows) => {
  const { path, url, start, restoredRows, filesOf } = await backedUp();
  const behind = await start("image");
  const error = expect.stringMatching(
    /behind the backup.*lost writes.*backup's data.*-restore-from.*cluster's data.*-replicate-takeover/,
  );
  await expect.poll(() => statusOf(behind), patient).toMatchObject({ shipping: false, error });
  await behind.close();
  const keepsBackup = whose === "the backup's";
  if (keepsBackup) renameSync(path("image"), path("image.old"));
  // A takeover waits for a minute without uploads.
  else for (const file of filesOf(0)) utimesSync(file, 1, 1);
  const repaired = await start("image", keepsBackup ? { restoreFrom: url } : { replicateTakeover: true });
  await expect.poll(() => statusOf(repaired), patient).toMatchObject({ shipping: true });
  await repaired.close();
  const db = await start("image");
  await db.execute("INSERT INTO t VALUES('later')");
  await db.close();
  expect(await restoredRows()).toBe(rows);
});
