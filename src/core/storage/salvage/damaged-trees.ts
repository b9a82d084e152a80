/**
 * Walks the B-trees of a database with lost pages. A lost page leaves a *gap* in its tree, and the sound subtrees below it become
 * *orphans*. Free pages keep deleted rows and look just like orphans, so orphans are only known to be current if the freelist is whole.
 */
import { joinBytes } from "../../base/mod.ts";
import type { PageStore } from "../../sql/sqlite/mod.ts";
import { pgnoBytes, uint32At, usableBytesIn } from "../databases/mod.ts";
import { readDatabaseHeader } from "../work/mod.ts";
import { type Cell, decodeNode, decodeRecord, type TreeNode, type Value } from "./records.ts";

export interface DamagedPages extends PageStore {
  /** The pages whose bytes are wrong or outdated. */
  readonly lost: ReadonlySet<number>;
  /** Whether all other pages are known to belong to one state. */
  readonly isProven: boolean;
  /** The bytes at the end of each page that are assumed to be unused if the header is lost. */
  readonly reservedBytes: number;
}

export interface Row {
  readonly rowId: bigint | null;
  readonly values: readonly Value[];
  /** False if the last values are lost with an overflow page. */
  readonly isWhole: boolean;
  /** All values of a row that is not whole, if its lost overflow pages can still be followed. */
  readonly unverified?: readonly Value[];
  /** True if its ID lies outside the range that the pages above it state, so that it or one of them is outdated. */
  readonly isMisplaced?: boolean;
}

/** Row IDs, including both ends. */
export interface IdRange {
  readonly from: bigint;
  readonly to: bigint;
}

export const allIds: IdRange = { from: -(2n ** 63n), to: 2n ** 63n - 1n };
export const includes = ({ from, to }: IdRange, id: bigint): boolean => from <= id && id <= to;

export interface Gap extends IdRange {
  /** False if the lost page was a leaf. */
  readonly mayHaveOrphans: boolean;
}

/** SQLite's own limit. */
const depthMax = 20;
export const headerAt = {
  freelist: 32,
  largestRoot: 52,
  userVersion: 60,
  isIncremental: 64,
  applicationId: 68,
} as const;

export class DamagedTrees {
  readonly pages: DamagedPages;
  /** Page 1, which may be among the lost pages, or null if it has no valid header. */
  readonly header: Uint8Array | null;
  readonly usableBytes: number;
  readonly areOrphansCurrent: boolean;
  /** Marks the pages whose use is known. Each is visited once, which also breaks cycles. */
  readonly #claimed: Uint8Array;
  /** The lost pages at which walks have stopped, each with the root of its walk. */
  readonly #skipped = new Map<number, number>();

  constructor(pages: DamagedPages) {
    this.pages = pages;
    this.#claimed = new Uint8Array(pages.pageCount + 1);
    const first = new Uint8Array(pages.pageSize);
    pages.readPage(1, first);
    this.header = readDatabaseHeader(first).ok ? first : null;
    this.usableBytes = this.header === null ? pages.pageSize - pages.reservedBytes : usableBytesIn(first);
    this.areOrphansCurrent = pages.isProven && !pages.lost.has(1) && this.#claimUnused(first);
  }

  /** Whether walks have reached every lost page, so that none can hide below another. */
  get areLossesLocated(): boolean {
    return [...this.pages.lost].every((pgno) => this.#claimed[pgno] === 1);
  }

  /** Passes on a tree's rows in order, and returns its gaps. With `onLost`, it also reads the lost pages that look intact. */
  walk(root: number, onRow: (row: Row) => void, onLost?: () => void): Gap[] {
    const gaps: (IdRange & { readonly depth: number })[] = [];
    let leafDepth = depthMax;
    const visit = (pgno: number, range: IdRange, depth: number): void => {
      const node = depth < depthMax ? this.#claimNode(pgno, root, onLost) : null;
      if (node === null) return void gaps.push({ ...range, depth });
      let { from } = range;
      for (const cell of node.cells) {
        if (cell.child !== null) visit(cell.child, { from, to: cell.rowId ?? range.to }, depth + 1);
        if (cell.rowId !== null) from = cell.rowId + 1n;
        if (cell.payloadBytes > 0) onRow(placed(this.#claimRow(cell), range));
      }
      if (node.lastChild === null) leafDepth = depth;
      else visit(node.lastChild, { from, to: range.to }, depth + 1);
    };
    visit(root, allIds, 0);
    return gaps.map(({ from, to, depth }) => ({ from, to, mayHaveOrphans: depth < leafDepth }));
  }

  /** Passes on the rows that lost pages still show, which may be corrupt or of another state. Call it after all other walks. */
  walkLost(onRow: (row: Row, root: number) => void): void {
    for (const pgno of this.#skipped.keys()) this.#claimed[pgno] = 0;
    for (const pgno of [...this.#skipped.keys(), ...this.pages.lost]) {
      const root = this.#skipped.get(pgno) ?? pgno;
      const ignore = (): void => undefined;
      this.walk(pgno, (row) => onRow(row, root), ignore);
    }
  }

  /** Yields the root and one row of each subtree that no walk has reached. The row is null if none can be read. */
  *orphans(): Generator<{ readonly root: number; readonly sample: Row | null }> {
    const isChild = new Uint8Array(this.#claimed.length);
    for (const [, node] of this.#unclaimed()) for (const child of childrenOf(node)) isChild[child] = 1;
    for (const [root, node] of this.#unclaimed()) if (isChild[root] === 0) yield { root, sample: this.#sample(node) };
  }

  *#unclaimed(): Generator<readonly [number, TreeNode]> {
    for (let pgno = 2; pgno <= this.pages.pageCount; pgno++) {
      const node = this.#peekNode(pgno);
      if (node !== null && node.cells.length > 0) yield [pgno, node];
    }
  }

  #sample(root: TreeNode): Row | null {
    const peekOnce = withoutCycles((pgno) => this.#peek(pgno));
    const waiting: number[] = [];
    for (let node: TreeNode | null = root; ;) {
      const cell = node?.cells.findLast(({ payloadBytes }) => payloadBytes > 0);
      if (cell !== undefined) return this.#rowOf(cell, peekOnce);
      if (node !== null) waiting.push(...childrenOf(node));
      const pgno = waiting.pop();
      if (pgno === undefined) return null;
      const page = peekOnce(pgno);
      node = page && decodeNode(pgno, page);
    }
  }

  #claimRow(cell: Cell): Row {
    const row = this.#rowOf(cell, (pgno) => this.#claim(pgno));
    if (row.isWhole) return row;
    const readAny = withoutCycles((pgno) => (pgno > 0 && pgno <= this.pages.pageCount ? this.#read(pgno) : null));
    const { values, isWhole } = this.#rowOf(cell, readAny);
    return isWhole ? { ...row, unverified: values } : row;
  }

  #rowOf({ rowId, local, overflow, payloadBytes }: Cell, read: PageReader): Row {
    const parts = [local];
    let next = overflow;
    for (let left = payloadBytes - local.length; left > 0; left -= this.usableBytes - pgnoBytes) {
      const page = read(next);
      if (page === null) break;
      parts.push(page.subarray(pgnoBytes, pgnoBytes + left));
      next = uint32At(page, 0);
    }
    return { rowId, ...decodeRecord(parts.length === 1 ? local : joinBytes(parts)) };
  }

  /** Claims pointer maps and free pages. Returns whether the freelist is whole. */
  #claimUnused(first: Uint8Array): boolean {
    const mapDistance = Math.floor(this.usableBytes / 5) + 1;
    if (uint32At(first, headerAt.largestRoot) > 0)
      for (let pgno = 2; pgno <= this.pages.pageCount; pgno += mapDistance) this.#claimed[pgno] = 1;
    for (let pgno = uint32At(first, headerAt.freelist); pgno !== 0;) {
      const trunk = this.#claim(pgno);
      if (trunk === null) return false;
      const end = Math.min(trunk.length, (2 + uint32At(trunk, pgnoBytes)) * pgnoBytes);
      for (let at = 2 * pgnoBytes; at < end; at += pgnoBytes) this.#claimed[uint32At(trunk, at)] = 1;
      pgno = uint32At(trunk, 0);
    }
    return true;
  }

  #peekNode(pgno: number, onLost?: () => void): TreeNode | null {
    const page = this.#peek(pgno, onLost);
    return page && decodeNode(pgno, page);
  }

  #claimNode(pgno: number, root: number, onLost?: () => void): TreeNode | null {
    if (onLost === undefined && this.pages.lost.has(pgno) && this.#claimed[pgno] === 0) this.#skipped.set(pgno, root);
    const node = this.#peekNode(pgno, onLost);
    this.#claimed[pgno] = 1;
    return node;
  }

  #claim(pgno: number): Uint8Array | null {
    const page = this.#peek(pgno);
    this.#claimed[pgno] = 1;
    return page;
  }

  #peek(pgno: number, onLost?: () => void): Uint8Array | null {
    if (pgno === 0 || this.#claimed[pgno] !== 0) return null;
    if (this.pages.lost.has(pgno)) {
      if (onLost === undefined) return null;
      onLost();
    }
    return this.#read(pgno);
  }

  #read(pgno: number): Uint8Array {
    const page = new Uint8Array(this.pages.pageSize);
    this.pages.readPage(pgno, page);
    return page.subarray(0, this.usableBytes);
  }
}

const placed = (row: Row, range: IdRange): Row =>
  row.rowId === null || includes(range, row.rowId) ? row : { ...row, isMisplaced: true };

type PageReader = (pgno: number) => Uint8Array | null;

function withoutCycles(read: PageReader): PageReader {
  const seen = new Set<number>();
  return (pgno) => {
    if (seen.has(pgno)) return null;
    seen.add(pgno);
    return read(pgno);
  };
}

const childrenOf = ({ cells, lastChild }: TreeNode): readonly number[] =>
  lastChild === null ? [] : [...cells.map(({ child }) => child ?? 0), lastChild];
