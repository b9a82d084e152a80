import {
  isOn,
  isOptimistic,
  readStatement,
  type StatementWords,
  statementEnd,
  type TableChange,
  type TransactionMode,
} from "../words/mod.ts";

/** A guess at what a request does, from the keywords of its SQL alone. Used for routing, where a wrong guess only costs time. */
export interface RequestSummary {
  /** True if a statement surely writes. Otherwise a reader tries the request first. */
  readonly writes: boolean;
  /** The baton of a stream with an open transaction or temporary objects, or null. */
  readonly baton: string | null;
  /** Mode of the transaction that stays open after the request, or null. */
  readonly leavesOpen: TransactionMode | null;
  /** True if it creates temporary tables, views or triggers. These last as long as its stream. */
  readonly isTemporary: boolean;
  /**
   * How it may commit: implicitly by a write in autocommit mode, or explicitly by COMMIT or RELEASE. `statistics` means only by
   * `PRAGMA optimize`, which is a hint that may be skipped or repeated.
   */
  readonly commits: "never" | "statistics" | "implicitly" | "explicitly";
  /** True if its transaction certainly writes and has no `busy_timeout` of its own. The node then takes the lock first. */
  readonly needsLock: boolean;
  /** True if it begins a transaction to which `-tx-parallel` applies. */
  readonly mayBeParallel: boolean;
  /** What changes with `-tx-immediate`. Null unless it leaves a transaction open that a plain BEGIN has begun. */
  readonly asImmediate: Pick<RequestSummary, "writes" | "leavesOpen" | "needsLock" | "mayBeParallel"> | null;
  /** True if it begins a deferred transaction that holds the write lock until it has only read for long. */
  readonly isYielding: boolean;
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
  needsLock: false,
  mayBeParallel: false,
  asImmediate: null,
  isYielding: false,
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
  /** True if the client has set a `busy_timeout`. Only its session knows the value. */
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
  #isLocked = false;
  #isYielding = false;
  #isPlain = false;
  #isTemporary = false;
  #commits: RequestSummary["commits"] = "never";
  #mode: TransactionMode | null = null;
  /** Mode of the last BEGIN, even if its transaction has ended. */
  #begun: TransactionMode | null = null;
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
        this.#mode ??= words.mode;
        this.#begun = this.#mode;
        this.#isLocked ||= words.isLocked === true;
        this.#isPlain = words.isPlain === true;
        this.#isYielding = words.isYielding === true;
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
    this.#isPlain = false;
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
    const writes = this.#writes || this.#begun === "immediate" || this.#begun === "exclusive";
    const [mayLock, mayRepeat] = [!isTemporary && !this.hasTimeout, this.#commits === "never" && !isPartial];
    return {
      writes,
      baton: this.baton,
      leavesOpen: this.#mode,
      isTemporary,
      commits: isTemporary ? "explicitly" : this.#commits,
      needsLock: writes && mayLock && !isOptimistic(this.#begun),
      mayBeParallel: this.#mode === "immediate" && !this.#isLocked && mayRepeat,
      asImmediate: this.#isPlain
        ? { writes: true, leavesOpen: "immediate", needsLock: mayLock, mayBeParallel: mayRepeat }
        : null,
      isYielding: this.#isYielding,
      isPartial,
      pragmas: this.#pragmas,
      loneForeignKeys: this.#hasOthers || isPartial ? null : this.#loneForeignKeys(),
      tableChange: this.#tableChange,
      changesSchema: this.#changesSchema,
      isOnlyPragmas: this.isClosed && !this.#hasOthers && !this.#hasScript && !isPartial,
    };
  }
}
