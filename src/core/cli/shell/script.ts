import { protocolTexts } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { codeOf, isOn, nameOf, readStatement, tokensOf } from "../../sql/words/mod.ts";
import { CarriedRowId } from "./carried-row-id.ts";
import { definesOwnTable, insertsStatistics, isWrittenByTool, needsLoad } from "./dump-statements.ts";
import { statementsOf } from "./statement-text.ts";
import type { Json } from "./verbatim-json.ts";

/** Limits for a batch, which is a request with several writes outside of a transaction. */
const batchWritesMax = 1000;
const batchLengthMax = 1024 * 1024;
/** The writes of a batch share the time limits of one request, so it only gets as many as should take this long. */
const batchMs = 500;

const commit = /^(?:commit|end)\b/;
const rollback = /^rollback\b(?!.* to )/;
const write = /^(?:insert|replace|update|delete|create|drop|alter)\b/;
const returnsRows = /^(?:select|with|values|explain|pragma(?!.*=))\b|\breturning\b/;
/** A write that a node may take for a query. Of a text that begins with one, rqlite runs only the last statement. */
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
  readonly bails: boolean;
  place: string | null;
  readonly environment: { readonly clock: Clock };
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
  readonly place: string | null;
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
  /** Where each of them stands in its script. */
  #places: (string | null)[] = [];
  #writesLength = 0;
  #batchSize = 1;
  /** The first words of the writes so far. The pace of these says nothing about another kind, such as `CREATE INDEX`. */
  readonly #kinds = new Set<string>();
  /** By the names of the databases. */
  readonly #rowIds = new Map<string, CarriedRowId>();

  constructor(session: ScriptRunner) {
    this.#session = session;
  }

  get isInTransaction(): boolean {
    return this.#transaction !== null;
  }

  /** Takes a text of one or more statements. Writes may wait for `flush`, and a transaction waits for its end. */
  async add(sql: string): Promise<void> {
    const statements = statementsOf(sql).map((text) => ({ text, code: codeOf(text) }));
    const [first] = statements;
    const isWriting = statements.every(
      ({ text, code }) => write.test(code) && !queryLike.test(code) && !definesOwnTable(text, code),
    );
    // As in rqlite, a text of several writes has one result and ends at its first error.
    if (first !== undefined && isWriting && this.#transaction === null)
      await this.#addWrite(statements.length > 1 ? sql : first.text, first.code);
    else for (const { text, code } of statements) await this.#addStatement(text, code);
  }

  /** Sends the writes that wait. */
  async flush(): Promise<void> {
    const writes = this.#writes;
    if (writes.length === 0) return;
    const places = this.#places;
    this.#writes = [];
    this.#places = [];
    this.#writesLength = 0;
    const { bails, environment } = this.#session;
    const { clock } = environment;
    const startMs = clock.monotonicMs();
    await this.#print(
      writes,
      (sent) => (bails && sent.length > 1 ? this.#sendUntilError(sent) : this.#sendList(sent)),
      places,
    );
    this.#batchSize = Math.min(batchWritesMax, Math.ceil((writes.length * batchMs) / (clock.monotonicMs() - startMs)));
  }

  /** Sends a dump as one load. Returns false if the node has refused that. */
  async load(texts: readonly string[]): Promise<boolean> {
    const results = await this.#session.tryLoad([...this.#settings.values(), ...texts]);
    for (const result of results ?? []) this.#session.printResult(result, "");
    return results !== null;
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
    this.#session.place = this.#transaction.place;
    this.#transaction = null;
    this.#session.failResult("the transaction has no COMMIT: nothing of it was run");
  }

  async #addStatement(text: string, code: string): Promise<void> {
    await this.flush();
    if (this.#session.hasBailed) return;
    const transaction = this.#transaction;
    if (transaction !== null) {
      transaction.statements.push(text);
      const isEnd = commit.test(code) || (code.startsWith("release ") && savepointOf(text) === transaction.savepoint);
      if (!isEnd && !rollback.test(code)) return;
      this.#transaction = null;
      await this.#runTransaction(transaction, isEnd);
      return;
    }
    const { place } = this.#session;
    const name = settingOf(text)?.name;
    if (/^begin\b/.test(code)) this.#transaction = { statements: [text], savepoint: null, place };
    else if (code.startsWith("savepoint "))
      this.#transaction = { statements: [text], savepoint: savepointOf(text), place };
    else if (name !== undefined) {
      this.#settings = new Map([...this.#settings, [name, text]]);
      this.#session.printResult({}, text);
    } else if (definesOwnTable(text, code)) await this.#runText([text], [text], true);
    else if ((await this.#print([text], (sent) => this.#sendList(sent))) && /^attach\b/.test(code))
      this.#session.note("The node has detached it again. Write ATTACH and its statements between BEGIN and COMMIT.");
  }

  async #addWrite(text: string, code: string): Promise<void> {
    const kind = code.split(" ", 3).join(" ");
    if (!this.#kinds.has(kind)) {
      await this.flush();
      this.#kinds.add(kind);
      this.#batchSize = 1;
    }
    if (this.#session.hasBailed) return;
    this.#writes.push(text);
    this.#places.push(this.#session.place);
    this.#writesLength += text.length;
    if (this.#writes.length >= this.#batchSize || this.#writesLength >= batchLengthMax) await this.flush();
  }

  /** Runs a transaction, which its first error undoes. */
  async #runTransaction({ statements, savepoint, place }: Transaction, isCommitted: boolean): Promise<void> {
    this.#session.place = place && `${place}, or later in its transaction`;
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
      ? await this.#print(listed, (sent) => this.#sendList(sent, { isTransaction: true }))
      : await this.#runText(statements, dumped, isDump);
    if (isDone === false || (isDone === true && !isCommitted)) this.#session.note("The transaction was rolled back.");
  }

  /** Sends statements as a list, which has a result for each. */
  async #sendList(statements: readonly string[], options: RunOptions = {}): Promise<readonly Json[]> {
    const session = this.#session;
    // In a request with nothing but PRAGMAs, the shell's `foreign_keys` would last for other clients too.
    const needsFiller = this.#settings.has("foreign_keys") && /^pragma\b/.test(codeOf(statements[0] ?? ""));
    const settings = [...this.#settings.values(), ...(needsFiller ? ["SELECT 1"] : [])];
    const endpoint = session.settings.forcewrites ? "execute" : "request";
    return (await session.run(endpoint, [...settings, ...statements], options)).slice(settings.length);
  }

  /**
   * Sends writes as a list that ends at its first error, although each commits by itself. A node stops only in a request with
   * `transaction`, so the list ends that transaction at once, and finally begins an empty one for the node to commit.
   */
  async #sendUntilError(writes: readonly string[]): Promise<readonly Json[]> {
    const opening = ["COMMIT", ...this.#settings.values()];
    const results = await this.#session.run("execute", [...opening, ...writes, "BEGIN"], { isTransaction: true });
    // An error in the opening is the last result, and counts for the first write.
    return results.slice(Math.min(opening.length, results.length - 1), opening.length + writes.length);
  }

  /** Sends statements as one text, which ends at its first error. It is a load if some of them are `dumped`. Returns the same as `#print`. */
  #runText(statements: readonly string[], dumped: readonly string[], isDump: boolean): Promise<boolean | null> {
    const session = this.#session;
    // A statement may end with a comment.
    const text = [...this.#settings.values(), ...statements].join("\n;");
    return this.#print([text], async (sent) => {
      if (!dumped.every(insertsStatistics)) return session.run("load", sent);
      const loaded = dumped.length > 0 ? await session.tryLoad(sent) : null;
      return loaded ?? session.run("execute", sent, { isDump });
    });
  }

  async #askWithRowId(texts: readonly string[], ask: Ask): Promise<readonly Json[]> {
    const { database } = this.#session.client;
    if (database === null || database === protocolTexts.defaultDatabase) return ask(texts);
    const carried = this.#rowIds.getOrInsertComputed(database, () => new CarriedRowId());
    const results = await ask(carried.carryInto(texts));
    for (const [at, result] of results.entries()) carried.noteResult(result, texts[at] ?? "");
    return results;
  }

  /** Prints the results. Returns whether all statements have worked, or null if the request has failed as a whole. */
  async #print(texts: readonly string[], ask: Ask, places = [this.#session.place]): Promise<boolean | null> {
    const session = this.#session;
    const { place } = session;
    try {
      const outcomes = (await this.#askWithRowId(texts, ask)).map((result, at) => {
        session.place = places[at] ?? place;
        return session.printResult(result, texts[at] ?? "");
      });
      return outcomes.every(Boolean);
    } catch (error) {
      session.place = [...new Set([places[0], places.at(-1)])].join(" to ") || null;
      session.sayError(error);
      return null;
    } finally {
      session.place = place;
    }
  }
}
