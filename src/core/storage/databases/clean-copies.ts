/**
 * The cleaned version of a database, from which its copies are made (see `copy-cleaning.ts`).
 *
 * The source must stay as it is, because it may be in use, and cleaning can take long. So a hidden copy-on-write copy is cleaned, in steps
 * between which others can write. It then becomes the base of an entry with no pages of its own, which holds it for later copies for as
 * long as the source doesn't change. That is why only the first copy of a template takes time.
 *
 * The hidden copy, and then its holder, is listed in `sqlite_sweeps` like a load's entry (see `sweep.ts`), but with a negative key.
 */
import { databaseIdentity, done, failed, type Outcome } from "../../base/mod.ts";
import type { SqlConnection } from "../../sql/sqlite/mod.ts";
import { type CleaningPosition, cleanSome, firstPosition } from "./copy-cleaning.ts";
import { DatabasePages } from "./database-pages.ts";
import { type DatabaseRows, hasOwnPages, type StoredDatabase } from "./database-rows.ts";
import { addEntry, copyEntry } from "./entries.ts";
import { openOrUnusable } from "./named-connection.ts";
import { layersMax, markForSweep, mergeOnly } from "./sweep.ts";

/** Every sweep looks at all of them. */
const keptMax = 64;
/** An unfinished one whose source has changed is given up after this long without a step. */
const idleSecondsMax = 60;

/** The `settings` of the entry. */
interface Progress {
  /** The source's identity, by which a drop finds the entry, and its name. */
  readonly identity: number;
  readonly source: string;
  readonly firstPageHash: string;
  readonly position: CleaningPosition;
  readonly isFinished: boolean;
}

export interface CleanCopy extends Progress {
  readonly id: number;
  readonly base: number;
  /** Positive. Lets a request continue with this version, even if the source has changed meanwhile. */
  readonly key: number;
  readonly idleSeconds: number;
}

/** An entry that is marked for sweeping may have lost its pages in a merge. */
const listSql = `SELECT json_group_array(json_set(settings, '$.id', entry.id, '$.base', ifnull(base, 0), '$.key', -pgno,
    '$.idleSeconds', unixepoch() - (settings ->> 'time')) ORDER BY settings ->> 'time' DESC, entry.id DESC)
  FROM sqlite_sweeps AS mark JOIN sqlite_databases AS entry ON entry.id = -mark.id
  WHERE mark.id < 0 AND pgno < 0 AND json_valid(settings) AND entry.id NOT IN (SELECT id FROM sqlite_sweeps)`;
const decoder = new TextDecoder();

/** The most recently used one comes first. */
const listCopies = (rows: DatabaseRows): readonly CleanCopy[] =>
  rows.first(listSql, [], (row) => JSON.parse(decoder.decode(row.columnBytes(0)))) ?? [];

const firstPageHashOf = (rows: DatabaseRows, { id }: StoredDatabase): string =>
  `${rows.connection.hasher.hash64(rows.soundFirstPage(id) ?? new Uint8Array(0))}`;

/** Whether the source still has the content that this version was made from. */
function isCurrent(rows: DatabaseRows, copy: CleanCopy, source: StoredDatabase | null): boolean {
  if (source === null || source.identity !== copy.identity || hasOwnPages(rows, source.id)) return false;
  const shared = rows.layersOf(copy.id, copy.base)[copy.isFinished ? 2 : 1];
  return shared === source.layers[1] && copy.firstPageHash === firstPageHashOf(rows, source);
}

/** Returns the version with this key, or else the current one. Null if there is neither. */
export function findCleanCopy(rows: DatabaseRows, source: StoredDatabase, key: number): CleanCopy | null {
  const own = listCopies(rows).filter((copy) => copy.source === source.name && copy.identity === source.identity);
  return own.find((copy) => copy.key === key) ?? own.find((copy) => isCurrent(rows, copy, source)) ?? null;
}

/** May give the source another ID. */
export function beginCleanCopy(rows: DatabaseRows, name: string, source: StoredDatabase): CleanCopy {
  const firstPageHash = firstPageHashOf(rows, source);
  const id = copyEntry(rows, name, source, null, "{}");
  if (source.layers.length >= layersMax) markForSweep(rows, rows.find(name)?.id ?? 0);
  const key = rows.number(`SELECT (random() & ${2 ** 47 - 1}) + 1`);
  rows.run("INSERT INTO sqlite_sweeps VALUES(-?1, -?2)", id, key);
  const base = rows.number("SELECT base FROM sqlite_databases WHERE id = ?1", id);
  const progress = {
    identity: source.identity,
    source: name,
    firstPageHash,
    position: firstPosition,
    isFinished: false,
  };
  return save(rows, { ...progress, id, base, key, idleSeconds: 0 });
}

function save(rows: DatabaseRows, copy: CleanCopy): CleanCopy {
  const { identity, source, firstPageHash, position, isFinished } = copy;
  const progress: Progress = { identity, source, firstPageHash, position, isFinished };
  const sql = "UPDATE sqlite_databases SET settings = json_set(?2, '$.time', unixepoch()) WHERE id = ?1";
  rows.run(sql, copy.id, JSON.stringify(progress));
  return copy;
}

/** Takes one step, unless the version is finished. After an error, the caller must roll the default database back. */
export function continueCleanCopy(
  rows: DatabaseRows,
  copy: CleanCopy,
  open: (pages: DatabasePages) => SqlConnection,
): Outcome<CleanCopy> {
  if (copy.isFinished) return done(save(rows, copy));
  const { id, base } = copy;
  // It has no limits, because a merge needs room for a second index even if the source is at its quota.
  const database = {
    id,
    layers: rows.layersOf(id, base),
    limits: {},
    identity: databaseIdentity(copy.identity),
    hasForeignKeys: false,
  };
  const next = inTransaction(new DatabasePages(rows, database), open, (connection) =>
    cleanSome(connection, copy.position),
  );
  if (!next.ok) return next;
  if (next.value !== null) return done(save(rows, { ...copy, position: next.value }));
  const holder = addEntry(rows, { name: null, base: id, firstPageFrom: id, settingsFrom: id, changes: "{}" });
  rows.run("UPDATE sqlite_sweeps SET id = -?2 WHERE id = -?1", id, holder);
  rows.run("UPDATE sqlite_databases SET settings = NULL WHERE id = ?1", id);
  return done(save(rows, { ...copy, id: holder, base: id, isFinished: true }));
}

function inTransaction<T>(
  pages: DatabasePages,
  open: (pages: DatabasePages) => SqlConnection,
  work: (connection: SqlConnection) => Outcome<T>,
): Outcome<T> {
  const connection = openOrUnusable(() => open(pages));
  try {
    const begun = connection.run("BEGIN");
    const result = begun.ok ? work(connection) : failed(begun.error.message);
    const ended = result.ok ? connection.run("COMMIT") : null;
    connection.transientErrors.requireReported();
    return ended?.ok === false ? failed(ended.error.message) : result;
  } finally {
    connection.close();
    pages.clearTrunks();
  }
}

/** Marks the versions that no request can use any more for sweeping, and the least recently used ones beyond the limit. */
export function abandonCleanCopies(rows: DatabaseRows): void {
  for (const [nth, copy] of listCopies(rows).entries()) {
    const isInUse = !copy.isFinished && Math.abs(copy.idleSeconds) <= idleSecondsMax;
    if (isInUse || (nth < keptMax && isCurrent(rows, copy, rows.find(copy.source)))) continue;
    rows.run("DELETE FROM sqlite_sweeps WHERE id = -?1", copy.id);
    markForSweep(rows, copy.id, mergeOnly);
  }
}
