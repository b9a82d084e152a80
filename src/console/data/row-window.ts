/** The rows of a table around those on the screen: loaded while scrolling, and kept up to date. */

import { batch, signal } from "@preact/signals";
import { asOwnSql } from "../../core/client/protocol/mod.ts";
import type { Row, Value } from "../../core/tabular/writing/mod.ts";
import { cellBytesMax, type Result, readOne, readRows } from "../client/statements.ts";
import { watch } from "../client/stream.ts";
import { Marks } from "../grid/marks.ts";
import { messageOf } from "../parts/wording.ts";
import { keyOf, type Table } from "../sql/table.ts";
import { counts } from "../state/counts.ts";
import { followLabels, loadLabels } from "./labels.ts";
import type { RowQueries } from "./row-queries.ts";

/** A number of rows, and how sure it is. */
interface Total {
  readonly rows: number;
  readonly is: "exact" | "about" | "at least";
}

const pageRows = 200;
/** Rows beyond each edge of the screen that are live, too. */
const marginRows = 15;
const keptRows = 1000;
const rowidsMax = 200_000;
const countTimeoutMs = 500;
/** A query that takes longer is not run again after each commit. */
const slowMs = 400;
const settleMs = 300;

export class RowWindow {
  readonly table: Table;
  readonly queries: RowQueries;
  /** Loaded rows by their place. */
  readonly rows = signal<ReadonlyMap<number, Row>>(new Map());
  readonly total = signal<Total>({ rows: 0, is: "at least" });
  readonly fault = signal<string | null>(null);
  readonly marks = new Marks();
  readonly #closed: AbortSignal;
  #screen: readonly [from: number, to: number] = [0, 0];
  #loading: { readonly from: number; readonly to: number; readonly controller: AbortController } | null = null;
  /** Rowids of the first rows. Pages of a slowly sorted table are read by them. */
  #rowids: Promise<readonly Value[]> | null = null;
  #isSlow = false;
  #isCountQuick = false;
  #isLive = false;
  #settling: ReturnType<typeof setTimeout> | undefined;
  #watches: readonly (() => void)[] = [];
  /** Updates that wait while the rows must not move. Null: updates show at once. */
  #held: Map<string, () => void> | null = null;
  #updates = 0;
  /** The queries that are live now. */
  #watched = "";
  /** Place after the table's last row, if a query has reached it. Rows from there on are new. */
  #end = Number.POSITIVE_INFINITY;

  /** Creates an empty window. `closed` ends all its requests. */
  constructor(table: Table, queries: RowQueries, closed: AbortSignal) {
    this.table = table;
    this.queries = queries;
    this.#closed = closed;
    const stopLabels = followLabels(table, () =>
      this.#between(this.#screen[0] - marginRows, this.#screen[1] + marginRows),
    );
    closed.addEventListener("abort", () => {
      stopLabels();
      this.setLive(false);
      this.#loading?.controller.abort();
    });
  }

  /** Loads the first page. `isWhole`: the rows have no filter, so the table's estimate holds for them. */
  async open(isWhole: boolean): Promise<void> {
    await this.#load(0, pageRows);
    if (this.total.peek().is === "exact") this.#isCountQuick = !this.#isSlow;
    else {
      const known = isWhole ? counts.peek().get(this.table.name) : undefined;
      if (known !== undefined && known.rows >= pageRows) this.total.value = { rows: known.rows, is: "about" };
      void this.count(countTimeoutMs);
    }
    const rowids = this.#isSlow ? this.queries.rowids(rowidsMax) : null;
    if (rowids === null || this.rows.peek().size < pageRows) return;
    // Pages work without the rowids, only more slowly.
    this.#rowids = readRows(rowids, { signal: this.#closed }).then(
      (rows) => rows.map(([rowid = null]) => rowid),
      () => [],
    );
  }

  /** Counts the rows. The old total stays if that takes longer than `timeoutMs`. */
  async count(timeoutMs?: number): Promise<void> {
    const limits = { signal: this.#closed, ...(timeoutMs !== undefined && { timeoutMs }) };
    const { values, time = 0 } = await readOne(this.queries.count, limits).catch((): Result => ({}));
    const rows = values?.[0]?.[0];
    if (typeof rows !== "number") return;
    this.#showCount(rows);
    this.#isCountQuick = time * 1000 < countTimeoutMs;
    this.#watchSoon();
  }

  /** Takes note of the rows on the screen, and loads them if needed. */
  readonly show = (from: number, to: number): void => {
    this.#screen = [from, to];
    this.#watchSoon();
    const [first, end] = [Math.max(0, from - marginRows), Math.min(this.height, to + marginRows)];
    const isComing = this.#loading !== null && this.#loading.from <= first && end <= this.#loading.to;
    if (isComing || this.#between(first, end).length >= end - first) return;
    const start = Math.max(0, Math.floor((from + to - pageRows) / 2));
    this.#load(start, start + pageRows).catch((error) => this.#fail(error));
  };

  /** Number of rows to which one can scroll. */
  get height(): number {
    const { rows, is } = this.total.value;
    return is === "at least" ? rows + marginRows : rows;
  }

  keyAt(place: number): string | null {
    const row = this.rows.peek().get(place);
    return row === undefined ? null : keyOf(this.table, row);
  }

  setLive(isLive: boolean): void {
    this.#isLive = isLive;
    this.#watch();
  }

  /** Keeps rows from moving, for example under an open editor. Their values still change. */
  hold(isHeld: boolean): void {
    const held = this.#held;
    this.#held = isHeld ? (held ?? new Map()) : null;
    if (!isHeld) for (const update of held?.values() ?? []) update();
  }

  /** Reads the rows on the screen again, after a write of this page. `mayHaveMoved`: it has added or deleted rows. */
  async reload(mayHaveMoved: boolean): Promise<void> {
    if (mayHaveMoved) this.#rowids = null;
    const [from, to] = this.#liveRange();
    const byKeys = this.#isSlow && !mayHaveMoved ? this.queries.again(this.#between(from, to)) : null;
    const limits = { valueBytesMax: cellBytesMax, signal: this.#closed };
    if (byKeys !== null) return this.#refresh(await readRows(byKeys, limits));
    const rows = await readRows(this.queries.page(from, to), limits);
    await this.#update(from, to, rows);
    void this.count(countTimeoutMs);
  }

  #between(from: number, to: number): readonly Row[] {
    const rows = this.rows.peek();
    return Array.from({ length: Math.max(0, to - from) }, (_, step) => rows.get(from + step)).filter(
      (row) => row !== undefined,
    );
  }

  #showCount(rows: number): void {
    if (this.#held === null) this.total.value = { rows, is: "exact" };
    else this.#held.set("count", () => this.#showCount(rows));
  }

  #fail(error: unknown): void {
    if (!(error instanceof DOMException)) this.fault.value = messageOf(error);
  }

  async #load(from: number, to: number): Promise<void> {
    this.#loading?.controller.abort();
    const loading = { from, to, controller: new AbortController() };
    const limits = { valueBytesMax: cellBytesMax, signal: loading.controller.signal };
    this.#loading = loading;
    try {
      const rowids = (to <= rowidsMax && (await this.#rowids)?.slice(from, to)) || [];
      const byRowids = rowids.length === to - from ? await readRows(this.queries.withRowids(rowids), limits) : [];
      const isByRowids = byRowids.length === to - from;
      const { values: rows = [], time = 0 }: Result = isByRowids
        ? { values: byRowids }
        : await readOne(this.queries.page(from, to), limits);
      this.#isSlow = isByRowids || time * 1000 > slowMs;
      await loadLabels(this.table, rows);
      limits.signal.throwIfAborted();
      this.#put(from, to, rows, keptRows);
    } finally {
      if (this.#loading === loading) this.#loading = null;
    }
    this.#watchSoon();
  }

  /** Stores the answer to a query for the rows `from` to `to`, and keeps older rows up to a distance from them. */
  #put(from: number, to: number, rows: readonly Row[], distance: number): void {
    const end = from + rows.length;
    const last = end < to ? end : to + distance;
    const kept = [...this.rows.peek()].filter(([place]) => place >= from - distance && place < last);
    const total = this.total.peek();
    this.#end = end < to ? end : Number.POSITIVE_INFINITY;
    batch(() => {
      this.fault.value = null;
      this.rows.value = new Map([...kept, ...rows.map((row, step) => [from + step, row] as const)]);
      if (end < to && (rows.length > 0 || from === 0)) this.total.value = { rows: end, is: "exact" };
      else if (end === to && end > total.rows) this.total.value = { rows: end, is: "at least" };
    });
    // The estimate was too high.
    if (rows.length === 0 && from > 0) void this.count();
  }

  #liveRange(): readonly [from: number, to: number] {
    // Whole tens, so that a step of one row needs no new stream.
    const [from, to] = this.#screen;
    return [
      Math.max(0, Math.floor((from - marginRows) / 10) * 10),
      Math.ceil((Math.max(to, from + 30) + marginRows) / 10) * 10,
    ];
  }

  #watchSoon(): void {
    clearTimeout(this.#settling);
    if (this.#isLive) this.#settling = setTimeout(() => this.#watch(), settleMs);
  }

  #watch(): void {
    clearTimeout(this.#settling);
    const [from, to] = this.#liveRange();
    const isOn = this.#isLive && !this.#closed.aborted;
    const byKeys = this.#isSlow ? this.queries.again(this.#between(from, to)) : null;
    const sql = byKeys ?? this.queries.page(from, to);
    const watched = isOn ? `${this.#isCountQuick} ${sql}` : "";
    if (watched === this.#watched) return;
    this.#watched = watched;
    for (const stop of this.#watches) stop();
    const showRows = (rows: readonly Row[]): void =>
      void (byKeys === null ? this.#update(from, to, rows) : this.#refresh(rows));
    const showCount = ([row]: readonly Row[]): void => this.#showCount(Number(row?.[0]));
    const live = (query: string, show: (rows: readonly Row[]) => void): (() => void) =>
      watch(asOwnSql(query), ({ values = [], error }: Result) => {
        if (error !== undefined) this.fault.value = `These rows are not live: ${error}`;
        else show(values);
      });
    this.#watches = isOn
      ? [live(sql, showRows), ...(this.#isCountQuick ? [live(this.queries.count, showCount)] : [])]
      : [];
  }

  #byKey(rows: Iterable<readonly [number, Row]>): ReadonlyMap<string, Row> {
    return new Map(Array.from(rows, ([place, row]) => [keyOf(this.table, row) ?? String(place), row]));
  }

  /** Shows newer rows for a range. If they have moved, the rows outside of it are wrong, too. */
  async #update(from: number, to: number, rows: readonly Row[]): Promise<void> {
    const update = ++this.#updates;
    await loadLabels(this.table, rows);
    if (update !== this.#updates) return;
    if (this.#held !== null) {
      this.#held.set("rows", () => void this.#update(from, to, rows));
      // Rows without keys can't be matched with their newer versions.
      if (rows.every((row) => keyOf(this.table, row) !== null)) this.#refresh(rows);
      return;
    }
    const old = this.rows.peek();
    const places = rows.map((row, step) => [from + step, row] as const);
    const hasMoved = places.some(([place, row]) => old.has(place) && this.keyAt(place) !== keyOf(this.table, row));
    this.marks.compare(this.#byKey(old), this.#byKey(places.filter(([place]) => old.has(place) || place >= this.#end)));
    this.#put(from, to, rows, hasMoved ? 0 : keptRows);
    this.show(...this.#screen);
  }

  /** Shows newer values for rows that stay at their places. */
  #refresh(rows: readonly Row[]): void {
    const fresh = this.#byKey(rows.entries());
    this.marks.compare(this.#byKey(this.rows.peek()), fresh);
    this.rows.value = new Map(
      [...this.rows.peek()].map(([place, row]) => [place, fresh.get(this.keyAt(place) ?? "") ?? row]),
    );
    void loadLabels(this.table, rows);
  }
}
