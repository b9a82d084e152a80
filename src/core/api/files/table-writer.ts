import { failed, type Outcome, waitingPrefix } from "../../base/mod.ts";
import { randomHex } from "../../ports/mod.ts";
import type { ImportReport } from "../../sql/results/mod.ts";
import {
  InvalidFileError,
  insertOf,
  type Plan,
  type Reading,
  rowsOf,
  type survey,
  type TableColumn,
} from "../../tabular/reading/mod.ts";
import { literal } from "../../tabular/writing/mod.ts";
import { type HttpConfig, textError } from "../http/mod.ts";
import { ImportAbort, type ImportBudget } from "./import-budget.ts";
import { type ImportRequests, missingParent, noSpace, type RefusedStatement, type Span } from "./import-requests.ts";
import { noReferences, referencesOf, withCause } from "./table-references.ts";

/** More errors that are not caused by a particular row. */
const stopped = /^(?:execute timeout|interrupted|disk I\/O|cannot modify)/;
/** A statement that always fails, and so undoes its transaction. */
const undoing = "INSERT INTO";

const requestBytesMax = 4 * 1024 * 1024;
/** Usual growth from a CSV file to its SQL, by quotes and brackets. */
const sqlPerFileByte = 1.15;
/** Number of parts into which a span is split to locate its invalid line. */
const partsMax = 1000;
/** Age at which a staging table counts as abandoned by a node that crashed. */
const waitingMsMax = 24 * 3600 * 1000;

/** The ratio of the rows so far to the size of the next staging table. The database grows by one such table more than the rows need. */
const waitingShare = 16;

/** A staging table, keyed by line number. Its columns have no types, so that values are not converted. */
interface WaitingTable {
  readonly name: string;
  span: Span;
}

/** A plan with its `CREATE TABLE`, or null if the table exists. */
export type Target = Plan & { readonly creation: string | null };

/** Plans with the same key turn the same rows into the same statements. */
const statementsKey = ({ creation, columns, mark }: Target): string => JSON.stringify([creation, columns, mark]);

/** Adds the statements that store all rows. With `suspects` those lines get several statements, and later ones none. */
type AddRows = (suspects: Span | null) => Promise<void> | void;

/**
 * Stores the rows of a file in one transaction and one request. If there are too many, they first go into staging tables, in many short
 * writes. An open transaction would hold all its pages in memory, and time out after `-tx-lock-max` on a busy database.
 */
export class TableWriter {
  readonly #config: HttpConfig;
  readonly #budget: ImportBudget;
  readonly #requests: ImportRequests;
  readonly #requestBytesMax: number;
  /** The plan whose statements `draft` has added to the next request. */
  #drafted: Target | null = null;
  #references = noReferences;

  constructor(config: HttpConfig, budget: ImportBudget, requests: ImportRequests) {
    this.#config = config;
    this.#budget = budget;
    this.#requests = requests;
    this.#requestBytesMax = Math.min(requestBytesMax, config.bodyBytesMax / 8);
  }

  /** Returns the columns of a table, or none if it is missing. Later statements suit that table's foreign keys. */
  async columnsOf(table: string): Promise<readonly TableColumn[]> {
    const name = literal(table);
    // A primary key without an index is the rowid.
    const isRowid = `pk AND NOT EXISTS (SELECT 1 FROM pragma_index_list(${name}) WHERE origin = 'pk')`;
    const rows = await this.#requests.read(
      `SELECT name, type, "notnull", pk, hidden, iif(${isRowid}, NULL, dflt_value) FROM pragma_table_xinfo(${name}) WHERE hidden != 1`,
    );
    this.#references = rows.length === 0 ? noReferences : await referencesOf(table, this.#requests);
    return rows.map(([name = "", type = "", notNull, key, hidden, defaultSql]) => ({
      name,
      type,
      isRequired: notNull === "1",
      isKey: key === "1",
      isGenerated: hidden !== "0",
      defaultSql: defaultSql || null,
    }));
  }

  /** Returns whether a file is larger than a usual request, but this node has the memory to store it in one. */
  async fitsSpareMemory(fileBytes: number): Promise<boolean> {
    const isLarge = fileBytes > this.#requestBytesMax;
    return isLarge && fileBytes * sqlPerFileByte < this.#requests.spareBytes && this.#requests.isLeader();
  }

  /**
   * Runs a survey, and meanwhile builds the request for a guessed plan from its rows, until other clients write. If the guess was right,
   * `store` needs no second pass over the file.
   */
  async draft(work: ReturnType<typeof survey>, guess: Target, isIdle: () => boolean): Promise<Reading> {
    let step = work.next();
    function* rows() {
      for (; !step.done && isIdle(); step = work.next()) yield step.value ?? null;
    }
    if (guess.creation !== null) this.#requests.add(guess.creation);
    const fits = await this.#addValues({ ...guess, sheet: { ...guess.sheet, rows } }, null, true);
    if (fits && step.done) this.#drafted = guess;
    else this.#requests.clear();
    return step.done ? step.value : this.#budget.finish(work);
  }

  /**
   * Stores all rows of a file, or none, and returns the response. Throws an `InvalidFileError` that names the line which SQLite refuses. `isIdle`: no other client is
   * writing. Only then a large file may go in one request, which is faster but keeps the writer busy for twice as long at a time.
   */
  async store(plan: Target, fileBytes: number, isIdle: boolean, report: ImportReport): Promise<string> {
    const requests = this.#requests;
    const isLarge = fileBytes > this.#requestBytesMax;
    const { creation } = plan;
    const isDrafted = isIdle && this.#drafted !== null && statementsKey(this.#drafted) === statementsKey(plan);
    if (!isDrafted) requests.clear();
    const mayFit = isDrafted || !isLarge || (isIdle && (await this.fitsSpareMemory(fileBytes)));
    if (!isDrafted && creation !== null) requests.add(creation);
    if (isDrafted || (mayFit && (await this.#addValues(plan, null, isLarge))))
      return this.#commit(
        plan,
        this.#counted(report, 1),
        async (suspects) => void (await this.#addValues(plan, suspects, isLarge)),
      );
    requests.clear();
    const tables: WaitingTable[] = [];
    try {
      await this.#fill(tables, plan).catch((error: unknown) => {
        // Even a write with an unknown outcome has left the user's table alone.
        if (!(error instanceof ImportAbort && error.response.status === 500)) throw error;
        throw new ImportAbort(textError(503, "the import was interrupted, and has stored no row"));
      });
      if (creation !== null) requests.add(creation);
      this.#addCopies(tables, plan, null);
      // With a quota, each row is also deleted from its staging table.
      const counted = this.#counted(report, requests.hasQuota ? 2 : 1);
      return await this.#commit(plan, counted, (suspects) => this.#addCopies(tables, plan, suspects));
    } catch (error) {
      requests.clear();
      for (const { name } of tables) requests.add(`DROP TABLE IF EXISTS ${name}`);
      await requests.send(true).catch(() => null);
      throw error;
    }
  }

  /** Prepares a report for the count of the stored rows, and says what that count can't tell. */
  #counted(report: ImportReport, changesPerRow: number): ImportReport {
    const { isView, replacesRows } = this.#references;
    const noted = (warning: string): ImportReport => ({ ...report, warnings: [...report.warnings, warning] });
    if (isView) return noted("This is a view, so the count is that of the rows that its trigger has received.");
    const replacing =
      "The table declares ON CONFLICT REPLACE, so the count includes rows that later ones have replaced.";
    return { ...(replacesRows ? noted(replacing) : report), expectedChanges: report.rows * changesPerRow };
  }

  #insertOf(plan: Plan): string {
    return insertOf(plan, this.#references.cascadesOnConflict ? "INSERT OR ABORT" : "INSERT");
  }

  /** Adds `INSERT`s with the values themselves. Returns false if they are too many for one request. `isLarge` allows spare memory. */
  async #addValues(plan: Plan, suspects: Span | null, isLarge: boolean): Promise<boolean> {
    const requests = this.#requests;
    const start = `${this.#insertOf(plan)} VALUES `;
    for (const rows of rowsOf(plan, { isAlone: (line) => suspects !== null && line >= suspects[0] })) {
      if (this.#budget.isPauseDue) await this.#budget.pause();
      if (rows === null) continue;
      if (suspects !== null && rows.firstLine > suspects[1]) break;
      if (suspects === null && requests.bytes > this.#requestBytesMax && !(isLarge && requests.spareBytes > 0))
        return false;
      requests.add(start + rows.values, [rows.firstLine, rows.lastLine]);
    }
    return true;
  }

  /** Writes all rows to staging tables, which it adds to `tables`. */
  async #fill(tables: WaitingTable[], plan: Plan): Promise<void> {
    const requests = this.#requests;
    const { clock, entropy } = this.#config;
    const oldest = `${waitingPrefix}${Math.floor(clock.nowMs()) - waitingMsMax}`;
    const names = `SELECT name FROM sqlite_schema WHERE type = 'table' AND name > '${waitingPrefix}' AND name < '${oldest}'`;
    for (const [name = ""] of await requests.read(names))
      if (/^[a-z_]+_\d{13}_[\da-f]{8}$/.test(name)) requests.add(`DROP TABLE IF EXISTS ${name}`);
    const send = async (): Promise<void> => {
      const failure = await requests.send();
      if (failure !== null) throw importErrorOf({ ...failure, span: null }, requests);
    };
    let [length, fullLength] = [0, 0];
    for (const rows of rowsOf(plan, { isNumbered: true })) {
      if (this.#budget.isPauseDue) await this.#budget.pause();
      if (rows === null) continue;
      if (requests.bytes > this.#requestBytesMax) await send();
      let table = tables.at(-1);
      if (table === undefined || length >= fullLength) {
        const name = `${waitingPrefix}${Math.floor(clock.nowMs())}_${randomHex(entropy, 4)}`;
        table = { name, span: [rows.firstLine, 0] };
        tables.push(table);
        requests.add(`CREATE TABLE ${name} (line INTEGER PRIMARY KEY, ${placesOf(plan)})`);
        fullLength = length + Math.max(requestBytesMax, length / waitingShare);
      }
      requests.add(`INSERT INTO ${table.name} VALUES ${rows.values}`);
      table.span = [table.span[0], rows.lastLine];
      length += rows.values.length;
    }
    await send();
  }

  /**
   * Adds `INSERT`s that copy from the staging tables. Each table is dropped right away, so that the next rows reuse its pages. Deleting
   * the copied rows doubles the time, so that is done only if a quota may leave no space for an extra table.
   */
  #addCopies(tables: readonly WaitingTable[], plan: Plan, suspects: Span | null): void {
    const start = `${this.#insertOf(plan)} SELECT ${placesOf(plan)} FROM`;
    const [first, last] = suspects ?? [1, tables.at(-1)?.span[1] ?? 0];
    const parts = Math.max(2, Math.min(partsMax, Math.floor(this.#requestBytesMax / (start.length + 200))));
    const step = Math.ceil((last - first + 1) / parts);
    for (const { name, span } of tables) {
      for (let from = span[0]; from <= Math.min(last, span[1]);) {
        const to = Math.min(last, span[1], from < first ? first - 1 : from + step - 1);
        this.#requests.add(`${start} ${name} WHERE line BETWEEN ${from} AND ${to} ORDER BY line`, [from, to]);
        if (this.#requests.hasQuota) this.#requests.add(`DELETE FROM ${name} WHERE line <= ${to}`);
        from = to + 1;
      }
      this.#requests.add(`DROP TABLE IF EXISTS ${name}`);
    }
  }

  /** Sends the added statements. After a failure it reruns the rows without committing, to narrow the error down to one line. */
  async #commit({ table, creation }: Target, report: ImportReport, addRows: AddRows): Promise<string> {
    let end = await this.#requests.commit(report);
    if (!end.ok && end.error.message.endsWith(missingParent) && this.#references.takesAnyOrder)
      end = await this.#commitInAnyOrder(table, report, addRows);
    if (end.ok) return end.value;
    let failure = end.error;
    while (failure.span !== null && failure.span[0] < failure.span[1] && isAboutRow(failure)) {
      const suspects: Span = failure.span;
      const closer: RefusedStatement | null = await (async () => {
        if (creation !== null) this.#requests.add(creation);
        await addRows(suspects);
        this.#requests.add(undoing);
        return this.#requests.send();
      })().catch(() => null);
      // Others may have written meanwhile.
      if (closer?.span == null || closer.span[0] < suspects[0]) break;
      failure = closer;
    }
    throw importErrorOf({ ...failure, message: withCause(failure.message, this.#references) }, this.#requests);
  }

  /**
   * Stores the rows without foreign keys, and then checks that the table has no more orphans than before. Deferring the keys instead would
   * scan the table for each row.
   */
  async #commitInAnyOrder(
    table: string,
    report: ImportReport,
    addRows: AddRows,
  ): Promise<Outcome<string, RefusedStatement>> {
    const requests = this.#requests;
    const orphans = `pragma_foreign_key_check(${literal(table)})`;
    const [[before = "0"] = []] = await requests.read(`SELECT CAST(count(*) AS TEXT) FROM ${orphans}`);
    requests.add("PRAGMA foreign_keys=OFF");
    await addRows(null);
    // The overflow of the smallest integer is an error, which undoes the transaction.
    requests.add(`SELECT abs(-9223372036854775807 - (count(*) > ${before})) FROM ${orphans}`);
    const end = await requests.commit(report);
    const hasOrphans = !end.ok && end.error.span === null && end.error.message.endsWith("integer overflow");
    return hasOrphans ? failed({ span: null, message: missingParent }) : end;
  }
}

/** Returns the names of a staging table's columns. */
const placesOf = ({ columns }: Plan): string => columns.map((_, at) => `c${at}`).join();

const isAboutRow = ({ message }: RefusedStatement): boolean => !noSpace.test(message) && !stopped.test(message);

function importErrorOf(failure: RefusedStatement, requests: ImportRequests): InvalidFileError {
  const { span, message } = failure;
  if (noSpace.test(message)) return requests.outOfSpace(message);
  if (span === null || !isAboutRow(failure)) return new InvalidFileError(message);
  return new InvalidFileError(
    `${span[0] === span[1] ? `Line ${span[0]}` : `Lines ${span[0]} to ${span[1]}`}: ${message}`,
  );
}
