/**
 * Copies the readable rows of one damaged database into a new one, whose indexes SQLite builds on the way.
 *
 * A row only goes back into a table if it certainly belongs there: it hangs below the table's root, or it is a current orphan that fits
 * a gap of no other tree. All other rows are set aside (`NewDatabase.keepFound`).
 */
import { isBytes } from "../../base/mod.ts";
import { foldCase } from "../../sql/words/mod.ts";
import { pgnoMax, uint32At } from "../databases/mod.ts";
import { create, type DamagedSchema, readSchema, restoreRootless, type SchemaObject } from "./damaged-schema.ts";
import {
  allIds,
  type DamagedPages,
  DamagedTrees,
  type Gap,
  headerAt,
  type IdRange,
  includes,
  type Row,
} from "./damaged-trees.ts";
import type { Layout, NewDatabase } from "./new-database.ts";

interface Tree extends SchemaObject {
  /** Null if the object could not be created. */
  readonly layout: Layout | null;
  gaps: readonly Gap[];
  /** The IDs that its orphans span. */
  readonly adopted: IdRange[];
  /** Losses within orphans, and single rows. */
  readonly lost: IdRange[];
  rowCount: number;
}

export interface CopiedTables {
  readonly findings: readonly string[];
  /** For each table that was found, by its name in lower case, the ascending ranges in which rows may be missing. */
  readonly missing: ReadonlyMap<string, readonly IdRange[]>;
  readonly schema: DamagedSchema;
  /** The packed pages of named databases that were found on lost pages or set aside: all versions, by their row ID in `sqlite_pages`. */
  readonly unverifiedPages: ReadonlyMap<bigint, readonly Uint8Array[]>;
}

/** Leaves the transaction of `target` open. */
export const copyTables = (pages: DamagedPages, target: NewDatabase): CopiedTables =>
  new TableCopy(pages, target).run();

class TableCopy {
  readonly #source: DamagedTrees;
  readonly #target: NewDatabase;
  readonly #schema: DamagedSchema;
  /** The trees to which an orphan that was set aside may belong. */
  readonly #contested = new Set<Tree>();
  readonly #unverifiedPages = new Map<bigint, Uint8Array[]>();

  constructor(pages: DamagedPages, target: NewDatabase) {
    this.#source = new DamagedTrees(pages);
    this.#target = target;
    this.#schema = readSchema(this.#source);
    while (this.#schema.objects.some(({ name }) => foldCase(name) === target.foundTable)) target.foundTable += "_";
  }

  run(): CopiedTables {
    const target = this.#target;
    const schema = this.#schema;
    const findings = this.#begin();
    const objects = ["table", "index"].flatMap((type) =>
      schema.objects.filter((one) => one.type === type && one.root > 0),
    );
    for (const object of objects) findings.push(...create(target, object));
    // The sequences go first, because inserts into their tables would add second rows for them.
    objects.sort((left, right) => Number(right.name === "sqlite_sequence") - Number(left.name === "sqlite_sequence"));
    const trees = objects.map(
      (object): Tree => ({
        ...object,
        layout: target.layoutOf(object.name),
        gaps: [],
        adopted: [],
        lost: [],
        rowCount: 0,
      }),
    );
    for (const tree of trees) this.#copy(tree);
    this.#placeOrphans(trees.filter(({ gaps }) => gaps.some(({ mayHaveOrphans }) => mayHaveOrphans)));
    const missing = new Map<string, readonly IdRange[]>();
    for (const tree of trees.filter(({ type }) => type === "table")) {
      const ranges = this.#missingIn(tree);
      missing.set(foldCase(tree.name), ranges);
      if (ranges.length > 0) findings.push(describeLoss(tree, ranges));
    }
    const { isProven } = this.#source.pages;
    findings.push(...restoreRootless(target, schema, (table) => isProven && missing.get(table)?.length === 0));
    const isComplete = isProven && schema.isWhole && missing.values().every((ranges) => ranges.length === 0);
    const byRoot = new Map(trees.map((tree) => [tree.root, tree]));
    if (!isComplete) this.#source.walkLost((row, root) => this.#keepUnverified(byRoot.get(root), root, row));
    return { findings, missing, schema, unverifiedPages: this.#unverifiedPages };
  }

  /** An outdated page may have old versions of rows that have moved on to other pages, so misplaced rows come last. */
  #copy(tree: Tree): void {
    const misplaced: Row[] = [];
    tree.gaps = this.#source.walk(tree.root, (row) => (row.isMisplaced ? misplaced.push(row) : this.#put(tree, row)));
    for (const row of misplaced) this.#put(tree, row);
  }

  /** Keeps a doubtful row for its named database if it has the shape of a row of `sqlite_pages`. */
  #keepPage({ rowId, values, unverified = values }: Row): void {
    const [id, data] = unverified;
    if (rowId === null || rowId <= pgnoMax || unverified.length !== 2 || id !== null || !isBytes(data)) return;
    this.#unverifiedPages.getOrInsert(rowId, []).push(data);
  }

  /** Sets aside a row that lies wholly or partly on lost pages. */
  #keepUnverified(tree: Tree | undefined, root: number, row: Row): void {
    const values = row.unverified ?? row.values;
    if (tree === undefined || tree.name === "sqlite_pages") this.#keepPage(row);
    if (tree === undefined || (tree.type === "table" && !isInternal(tree)))
      this.#target.keepFound("checksum mismatch", tree?.name ?? null, root, { ...row, values });
  }

  /** Copies the header's settings, and begins the transaction. */
  #begin(): string[] {
    const { header, pages } = this.#source;
    const field = (at: number): number => (header === null ? 0 : uint32At(header, at) | 0);
    const vacuum = field(headerAt.largestRoot) === 0 ? 0 : 1 + Math.sign(field(headerAt.isIncremental));
    this.#target.run(`PRAGMA auto_vacuum=${vacuum}; BEGIN; PRAGMA user_version=${field(headerAt.userVersion)};
      PRAGMA application_id=${field(headerAt.applicationId)}`);
    const findings: string[] = [];
    if (header === null) findings.push("missing: user_version and application_id");
    else if (pages.lost.has(1)) findings.push("uncertain: user_version and application_id may be outdated");
    if (!this.#schema.isWhole)
      findings.push(
        "uncertain: the schema is damaged, so tables, indexes, views and triggers may be missing, outdated or already dropped",
      );
    return findings;
  }

  #put(tree: Tree, row: Row): void {
    if (tree.type === "index") return;
    if (tree.layout !== null && this.#target.insertRow(tree.name, tree.layout, row)) {
      tree.rowCount++;
      return;
    }
    const range = tree.layout === null ? allIds : rangeOf(row);
    if (tree.lost.at(-1) !== range) tree.lost.push(range);
    if (row.unverified !== undefined || tree.name === "sqlite_pages") this.#keepUnverified(tree, tree.root, row);
    else if (!isInternal(tree))
      this.#target.keepFound(row.isWhole ? "rejected" : "truncated", tree.name, tree.root, row);
  }

  #placeOrphans(broken: readonly Tree[]): void {
    const source = this.#source;
    const { isWhole } = this.#schema;
    if (isWhole && source.pages.isProven && broken.every(({ type }) => type === "index")) return;
    for (const { root, sample } of source.orphans()) {
      const owners = broken.filter((tree) => sample === null || mayOwn(tree, sample));
      const isOfIndex = isWhole && sample?.rowId === null && owners.every(({ type }) => type === "index");
      if (isOfIndex) source.walk(root, () => undefined);
      else this.#placeOrphan(root, owners);
    }
  }

  #placeOrphan(root: number, owners: readonly Tree[]): void {
    const source = this.#source;
    const owner = this.#schema.isWhole && owners.length === 1 ? owners[0] : undefined;
    if (owner === undefined || !source.areOrphansCurrent) {
      for (const tree of owners) this.#contested.add(tree);
      const reason = source.areOrphansCurrent ? "table unknown" : "possibly deleted";
      source.walk(root, (row) => {
        this.#keepPage(row);
        this.#target.keepFound(reason, owner?.name ?? null, root, row);
      });
      return;
    }
    const span = { from: allIds.to, to: allIds.from };
    const gaps = source.walk(root, (row) => {
      const { from, to } = rangeOf(row);
      if (from < span.from) span.from = from;
      span.to = to;
      this.#put(owner, row);
    });
    if (span.from <= span.to) owner.adopted.push(span);
    // A loss at the edge of an orphan has no bound of its own, so the surrounding gap stays open instead.
    if (gaps.length > 0) this.#contested.add(owner);
    for (const gap of gaps) if (gap.from >= span.from && gap.to <= span.to) owner.lost.push(gap);
  }

  #missingIn(tree: Tree): readonly IdRange[] {
    const hasAllOrphans = tree.adopted.length > 0 && !this.#contested.has(tree) && this.#source.areLossesLocated;
    const open = tree.gaps.flatMap((gap) => {
      // Without row IDs, the lost interior page had rows of its own.
      if (tree.layout?.hasRowIds !== true) return [gap];
      const inside = gap.mayHaveOrphans ? tree.adopted.filter(({ from }) => includes(gap, from)) : [];
      return hasAllOrphans && inside.length > 0 ? [] : without(gap, inside);
    });
    return merged([...open, ...tree.lost]);
  }
}

const isInternal = ({ name }: Tree): boolean => name.startsWith("sqlite_");
const rangeOf = ({ rowId }: Row): IdRange => (rowId === null ? allIds : { from: rowId, to: rowId });
const ascending = (ranges: readonly IdRange[]): IdRange[] =>
  [...ranges].sort((left, right) => Number(left.from - right.from));

function mayOwn({ type, layout, gaps }: Tree, { rowId, values, isWhole }: Row): boolean {
  if (layout === null) return type === "table" || rowId === null;
  if (layout.hasRowIds !== (rowId !== null) || values.length > layout.columns.length) return false;
  if (type === "index") return !isWhole || values.length === layout.columns.length;
  if ((values[layout.aliasAt] ?? null) !== null) return false;
  return rowId === null || gaps.some((gap) => gap.mayHaveOrphans && includes(gap, rowId));
}

function without(gap: IdRange, parts: readonly IdRange[]): readonly IdRange[] {
  const rest: IdRange[] = [];
  let { from } = gap;
  for (const part of ascending(parts)) {
    rest.push({ from, to: part.from - 1n });
    if (part.to >= from) from = part.to + 1n;
  }
  return [...rest, { from, to: gap.to }].filter((range) => range.from <= range.to);
}

function merged(ranges: readonly IdRange[]): readonly IdRange[] {
  const result: { from: bigint; to: bigint }[] = [];
  for (const { from, to } of ascending(ranges)) {
    const last = result.at(-1);
    if (last === undefined || from > last.to + 1n) result.push({ from, to });
    else if (to > last.to) last.to = to;
  }
  return result;
}

function describeRange({ from, to }: IdRange): string {
  if (from === allIds.from) return `up to ${to}`;
  if (to === allIds.to) return `from ${from}`;
  return from === to ? `${from}` : `${from} to ${to}`;
}

function describeLoss({ name, rowCount }: Tree, ranges: readonly IdRange[]): string {
  const isUnbounded = ranges.some(({ from, to }) => from === allIds.from && to === allIds.to);
  const which = isUnbounded
    ? "an unknown number of rows"
    : `any rows with row IDs ${ranges.map(describeRange).join(", ")}`;
  return `missing: in the table ${name}, ${which} (${rowCount} saved)`;
}
