import { protocolTexts } from "../../base/mod.ts";
import { codeOf, isOn, nameOf, readStatement, tokensOf } from "../../sql/words/mod.ts";
import { CarriedRowId } from "./carried-row-id.ts";
import { definesOwnTable, insertsStatistics, isWrittenByTool, needsLoad } from "./dump-statements.ts";
import { statementsOf } from "./statement-text.ts";
import type { Json } from "./verbatim-json.ts";

/** Limits for the writes of one request, outside of transactions. */
const writesMax = 1000;
const writesLengthMax = 1024 * 1024;

const commit = /^(?:commit|end)\b/;
const rollback = /^rollback\b(?!.* to )/;
const write = /^(?:insert|replace|update|delete|create|drop|alter)\b/;
const returnsRows = /^(?:select|with|values|explain|pragma(?!.*=))\b|\breturning\b/;
/** A write that a node may take for a query. Of a text that begins with one, rqlite and releases up to 0.6.0 run only the last statement. */
const queryLike = /\breturning\b|^(?:create|drop) trigger if\b/;
/** Settings of a connection that change what statements do. A node keeps them for one request. */
const keptSettings = [
  "foreign_keys",
  "recursive_triggers",
  "legacy_alter_table",
  "case_sensitive_like",
  "ignore_check_constraints",
];

/** Returns the setting that a statement changes, if the shell keeps it. */
function settingOf(text: string): { readonly name: string; readonly isOn: boolean } | null {
  const words = readStatement(new TextEncoder().encode(text));
  if (words.type !== "pragma" || words.argument === null || !keptSettings.includes(words.name)) return null;
  return { name: words.name, isOn: isOn(words.argument) };
}

/** Returns the name that a SAVEPOINT or a RELEASE ends with. */
const savepointOf = (text: string): string => nameOf(tokensOf(text).at(-1));

export interface RunOptions {
  readonly isTransaction?: boolean;
  readonly isDump?: boolean;
}

/** Sends a script's requests and prints their results. */
interface ScriptRunner {
  readonly client: { readonly database: string | null };
  readonly hasBailed: boolean;
  readonly environment: { readonly bails: boolean };
  readonly settings: { readonly forcewrites: boolean };
  run(endpoint: "request" | "execute" | "load", sql: readonly string[], options?: RunOptions): Promise<readonly Json[]>;
  tryLoad(sql: readonly string[]): Promise<readonly Json[] | null>;
  printResult(result: Json, sql: string): boolean;
  failResult(message: string): void;
  sayError(error: unknown): void;
  note(text: string): void;
}

/** Sends texts in one request, and returns a result for each. */
type Ask = (texts: readonly string[]) => Promise<readonly Json[]>;

/** A transaction whose end has not come yet. */
interface Transaction {
  readonly statements: string[];
  /** Name of the savepoint that has begun it; null after BEGIN. */
  readonly savepoint: string | null;
}

/**
 * Runs the statements of a shell as one connection would. A node forgets transactions and settings at the end of each
 * request, so this class sends a transaction whole and repeats the settings.
 */
export class Script {
  readonly #session: ScriptRunner;
  #settings: ReadonlyMap<string, string> = new Map();
  #transaction: Transaction | null = null;
  /** Writes that wait for `flush`. */
  #writes: string[] = [];
  #writesLength = 0;
  /** By the names of the databases. */
  readonly #rowIds = new Map<string, CarriedRowId>();

  constructor(session: ScriptRunner) {
    this.#session = session;
  }

  get isInTransaction(): boolean {
    return this.#transaction !== null;
  }

  /** The statements that begin each request. */
  get settings(): readonly string[] {
    return [...this.#settings.values()];
  }

  /** Takes a text of one or more statements. Writes may wait for `flush`, and a transaction waits for its end. */
  async add(sql: string): Promise<void> {
    const statements = statementsOf(sql).map((text) => ({ text, code: codeOf(text) }));
    const isWriting =
      statements.length > 1 && statements.every(({ code }) => write.test(code) && !queryLike.test(code));
    // As in rqlite, such a text has one result and ends at its first error.
    if (isWriting && this.#transaction === null) await this.#addWrite(sql);
    else for (const { text, code } of statements) if (!this.#session.hasBailed) await this.#addStatement(text, code);
  }

  /** Sends the writes that wait. */
  async flush(): Promise<void> {
    const writes = this.#writes;
    this.#writes = [];
    this.#writesLength = 0;
    if (writes.length > 0) await this.#run(writes);
  }

  /** Lets `work` add the statements of a file. Its settings end with it. */
  async include(work: () => Promise<void>): Promise<void> {
    const settings = this.#settings;
    const outer = this.#transaction;
    await work();
    await this.flush();
    this.#settings = settings;
    if (outer === null) this.abandon();
  }

  /** Forgets a transaction without an end, and says so. */
  abandon(): void {
    if (this.#transaction === null) return;
    this.#transaction = null;
    this.#session.failResult("the transaction has no COMMIT: nothing of it was run");
  }

  async #addStatement(text: string, code: string): Promise<void> {
    const transaction = this.#transaction;
    if (transaction !== null) {
      transaction.statements.push(text);
      const isEnd = commit.test(code) || (code.startsWith("release ") && savepointOf(text) === transaction.savepoint);
      if (!isEnd && !rollback.test(code)) return;
      this.#transaction = null;
      await this.#runTransaction(transaction, isEnd);
      return;
    }
    if (write.test(code) && !definesOwnTable(text, code)) return this.#addWrite(text);
    await this.flush();
    const name = settingOf(text)?.name;
    if (/^begin\b/.test(code)) this.#transaction = { statements: [text], savepoint: null };
    else if (code.startsWith("savepoint ")) this.#transaction = { statements: [text], savepoint: savepointOf(text) };
    else if (name !== undefined) {
      this.#settings = new Map([...this.#settings, [name, text]]);
      this.#session.printResult({}, text);
    } else if (definesOwnTable(text, code)) await this.#runText([text], [text], true);
    else if ((await this.#run([text])) && /^attach\b/.test(code))
      this.#session.note("The node has detached it again. Write ATTACH and its statements between BEGIN and COMMIT.");
  }

  async #addWrite(sql: string): Promise<void> {
    this.#writes.push(sql);
    this.#writesLength += sql.length;
    // A node runs the rest of a list after an error.
    if (this.#session.environment.bails || this.#writes.length >= writesMax || this.#writesLength >= writesLengthMax)
      await this.flush();
  }

  /** Runs a transaction, which its first error undoes. */
  async #runTransaction({ statements, savepoint }: Transaction, isCommitted: boolean): Promise<void> {
    const codes = statements.map(codeOf);
    const dumped = statements.filter((text, at) => needsLoad(text, codes[at] ?? ""));
    const areForeignKeysOff = settingOf(this.#settings.get("foreign_keys") ?? "")?.isOn === false;
    const isDump = dumped.length > 0 || isWrittenByTool(statements, codes, areForeignKeysOff);
    // One text has one result. A list has one for each statement, but no place for settings before its transaction.
    const isList = isCommitted && !isDump && this.#settings.size === 0 && codes.some((code) => returnsRows.test(code));
    // A ROLLBACK TO needs its savepoint.
    const listed =
      savepoint !== null && codes.some((code) => /^rollback\b/.test(code)) ? statements : statements.slice(1, -1);
    const isDone = isList
      ? await this.#run(listed, { isTransaction: true })
      : await this.#runText(statements, dumped, isDump);
    if (isDone === false || (isDone === true && !isCommitted)) this.#session.note("The transaction was rolled back.");
  }

  /** Sends statements as a list, and prints each result. Returns the same as `#print`. */
  #run(statements: readonly string[], options: RunOptions = {}): Promise<boolean | null> {
    const session = this.#session;
    // In a request with nothing but PRAGMAs, the shell's `foreign_keys` would last for other clients too.
    const needsFiller = this.#settings.has("foreign_keys") && /^pragma\b/.test(codeOf(statements[0] ?? ""));
    const settings = needsFiller ? [...this.settings, "SELECT 1"] : this.settings;
    const endpoint = session.settings.forcewrites ? "execute" : "request";
    return this.#print(statements, async (sent) =>
      (await session.run(endpoint, [...settings, ...sent], options)).slice(settings.length),
    );
  }

  /** Sends statements as one text, which ends at its first error. It is a load if some of them are `dumped`. Returns the same as `#print`. */
  #runText(statements: readonly string[], dumped: readonly string[], isDump: boolean): Promise<boolean | null> {
    const session = this.#session;
    // A statement may end with a comment.
    const text = [...this.settings, ...statements].join("\n;");
    return this.#print([text], async (sent) => {
      if (!dumped.every(insertsStatistics)) return session.run("load", sent);
      const loaded = dumped.length > 0 ? await session.tryLoad(sent) : null;
      return loaded ?? session.run("execute", sent, { isDump });
    });
  }

  async #askWithRowId(texts: readonly string[], ask: Ask): Promise<readonly Json[]> {
    const { database } = this.#session.client;
    if (database === null || database === protocolTexts.defaultDatabase) return ask(texts);
    const carried = this.#rowIds.get(database) ?? new CarriedRowId();
    this.#rowIds.set(database, carried);
    const warning = carried.warningFor(texts);
    if (warning !== null) this.#session.note(warning);
    const results = await ask(carried.carryInto(texts));
    for (const [at, result] of results.entries()) carried.noteResult(result, texts[at] ?? "");
    return results;
  }

  /** Returns whether all statements have worked, or null if the request has failed as a whole. */
  async #print(texts: readonly string[], ask: Ask): Promise<boolean | null> {
    try {
      return (await this.#askWithRowId(texts, ask))
        .map((result, at) => this.#session.printResult(result, texts[at] ?? ""))
        .every(Boolean);
    } catch (error) {
      this.#session.sayError(error);
      return null;
    }
  }
}
