import {
  isOn,
  readStatement,
  type StatementWords,
  statementEnd,
  type TableChange,
  type TransactionMode,
} from "../words/mod.ts";
import { afterBegin, afterEnd, modeOf, type Opening, type TransactionFacts } from "./transaction-terms.ts";

/** A guess at what a request does, from the keywords of its SQL alone. Used for routing, where a wrong guess only costs time. */
export interface RequestSummary extends TransactionFacts {
  /** The baton of a stream with an open transaction or temporary objects, or null. */
  readonly baton: string | null;
  /**
   * How it may commit: implicitly by a write in autocommit mode, or explicitly by COMMIT or RELEASE. `statistics` means only by
   * `PRAGMA optimize`, which is a hint that may be skipped or repeated.
   */
  readonly commits: "never" | "statistics" | "implicitly" | "explicitly";
  /** True if the body is too large to scan completely. The unscanned rest may commit anything. */
  readonly isPartial: boolean;
  /** The PRAGMAs with an argument. For rqlite's requests the list ends at the first write. */
  readonly pragmas: readonly { readonly name: string; readonly isOn: boolean }[];
  /**
   * The value of `PRAGMA foreign_keys` in a request whose SQL texts all begin with a PRAGMA, or null. `off` counts only if the stream may
   * end with the request: over a WebSocket, a client closes it by a separate message.
   */
  readonly loneForeignKeys: "on" | "off" | null;
  /** The last CREATE TABLE or DROP TABLE that was seen, or null. */
  readonly tableChange: TableChange | null;
  /** True if a CREATE, ALTER or DROP was seen. */
  readonly changesSchema: boolean;
  /** True if it has only PRAGMAs, and no stream outlives it to keep their settings. */
  readonly isOnlyPragmas: boolean;
}

/** The summary of a request whose SQL has no effect on routing. */
const unread: RequestSummary = {
  writes: false,
  baton: null,
  leavesOpen: null,
  isTemporary: false,
  commits: "never",
  opening: null,
  hasTimeout: false,
  isRepeatable: true,
  isPartial: false,
  pragmas: [],
  loneForeignKeys: null,
  tableChange: null,
  changesSchema: false,
  isOnlyPragmas: false,
};

export const plainWrite: RequestSummary = { ...unread, writes: true };

const pragmasMax = 32;
/** PRAGMAs that change the database itself, apart from its statistics. */
const writingPragmas: ReadonlySet<string> = new Set(["application_id", "incremental_vacuum", "user_version"]);

const isPragmaOrNothing = ({ type }: StatementWords): boolean => type === "pragma" || type === "nothing";

/** Builds a `RequestSummary` from a request's statements, in order. */
export class SummaryBuilder {
  baton: string | null = null;
  hasTimeout = false;
  /** True if it continues a stream. */
  hasBaton = false;
  /** True if the stream ends with the request. */
  isClosed = false;
  #pragmas = unread.pragmas;
  #tableChange = unread.tableChange;
  #changesSchema = false;
  #hasOthers = false;
  /** True if other statements follow a PRAGMA in one of rqlite's texts. */
  #hasScript = false;
  #writes = false;
  #isTemporary = false;
  #commits: RequestSummary["commits"] = "never";
  #mode: TransactionMode | null = null;
  #opening: Opening | null = null;
  /** Name of the savepoint that has begun the transaction. */
  #outermost: string | null = null;

  /** Adds every statement of a SQL script. */
  addScript(sql: Uint8Array): void {
    for (let from = 0; from < sql.length; from = statementEnd(sql, from)) this.add(readStatement(sql, from));
  }

  /** Adds one of rqlite's texts that begins with a PRAGMA. Like any other, it is routed by its first statement unless all are PRAGMAs. */
  addPragmaText(sql: Uint8Array): void {
    for (let from = 0; from < sql.length; from = statementEnd(sql, from)) {
      if (isPragmaOrNothing(readStatement(sql, from))) continue;
      this.#hasScript = true;
      this.add(readStatement(sql));
      return;
    }
    this.addScript(sql);
  }

  /** Adds SQL that the client stores with `store_sql`. It is unknown when that will run. */
  addStored(words: StatementWords): void {
    const { type } = words;
    if (type === "write") this.#tableChange = words.table ?? this.#tableChange;
    this.#changesSchema ||= type === "write" && words.changesSchema === true;
    this.#writes ||= type === "write";
    this.#isTemporary ||= type === "temporary";
  }

  get writes(): boolean {
    return this.#writes;
  }

  add(words: StatementWords): void {
    if (words.type === "pragma" && words.argument !== null) this.#addPragma(words.name, words.argument);
    this.#hasOthers ||= !isPragmaOrNothing(words);
    switch (words.type) {
      case "read":
      case "nothing":
        break;
      case "write":
      case "temporary":
      case "other":
        this.addStored(words);
        this.#mayWrite();
        break;
      case "pragma":
        this.hasTimeout ||= words.name === "busy_timeout";
        if (writingPragmas.has(words.name)) this.#mayWrite();
        if (words.name === "optimize") this.#mayAnalyze();
        break;
      case "begin":
        this.#mode ??= modeOf(words);
        this.#opening = afterBegin(this.#opening, words, this.#mode);
        break;
      case "savepoint":
        if (this.#mode === null) this.#outermost = words.name;
        this.#mode ??= "deferred";
        break;
      case "release":
        this.#commits = "explicitly";
        if (words.name === this.#outermost) this.#end();
        break;
      case "commit":
        this.#commits = "explicitly";
        this.#end();
        break;
      case "rollback":
        this.#end();
        break;
    }
  }

  #addPragma(name: string, argument: string): void {
    if (this.#pragmas.length < pragmasMax) this.#pragmas = [...this.#pragmas, { name, isOn: isOn(argument) }];
  }

  #loneForeignKeys(): RequestSummary["loneForeignKeys"] {
    const pragma = this.#pragmas.findLast(({ name }) => name === "foreign_keys");
    if (pragma === undefined) return null;
    if (pragma.isOn) return "on";
    return this.isClosed || !this.hasBaton ? "off" : null;
  }

  #mayWrite(): void {
    if (this.#mode === null && this.#commits !== "explicitly") this.#commits = "implicitly";
  }

  #mayAnalyze(): void {
    if (this.#mode === null && this.#commits === "never") this.#commits = "statistics";
  }

  #end(): void {
    this.#mode = null;
    this.#outermost = null;
    this.#opening = afterEnd(this.#opening);
  }

  /** Returns the summary of a request without a stream, which can't leave anything open. */
  takeClosed(isPartial: boolean): RequestSummary {
    this.isClosed = true;
    const summary = this.take(isPartial);
    if (summary.leavesOpen === null && !summary.isTemporary) return summary;
    return { ...summary, writes: summary.writes || summary.isTemporary, leavesOpen: null, isTemporary: false };
  }

  take(isPartial: boolean): RequestSummary {
    const isTemporary = this.#isTemporary;
    const opening = this.#opening;
    const writes = this.#writes || opening?.mode === "immediate" || opening?.mode === "exclusive";
    return {
      writes,
      baton: this.baton,
      leavesOpen: this.#mode,
      isTemporary,
      commits: isTemporary ? "explicitly" : this.#commits,
      opening,
      hasTimeout: this.hasTimeout,
      isRepeatable: this.#commits === "never" && !isPartial,
      isPartial,
      pragmas: this.#pragmas,
      loneForeignKeys: this.#hasOthers || isPartial ? null : this.#loneForeignKeys(),
      tableChange: this.#tableChange,
      changesSchema: this.#changesSchema,
      isOnlyPragmas: this.isClosed && !this.#hasOthers && !this.#hasScript && !isPartial,
    };
  }
}
