import { done, failed, freeBytes, joinBytes, type Outcome, plainMessage } from "../../base/mod.ts";
import { type OwnFailure, OwnSql, type RequestOptions } from "../../service/mod.ts";
import {
  type ChangeCounts,
  finalReport,
  type IdempotencyKey,
  type ImportReport,
  kindOf,
  optionsOf,
  withKey,
} from "../../sql/results/mod.ts";
import { InvalidFileError } from "../../tabular/reading/mod.ts";
import {
  type Bytes,
  failureResponse,
  jsonResponse,
  type RouteContext,
  refusalResponse,
  replayed,
  textError,
} from "../http/mod.ts";
import { ImportAbort, type ImportBudget } from "./import-budget.ts";

const encoder = new TextEncoder();

/** The first and last line of a file that a statement stores. */
export type Span = readonly [first: number, last: number];

/** A statement that SQLite has refused. */
export interface RefusedStatement {
  /** Null: the statement stores no lines. */
  readonly span: Span | null;
  readonly message: string;
}

const spareBytesMax = 64 * 1024 * 1024;

export const missingParent = "FOREIGN KEY constraint failed";
const fullDatabase = "database or disk is full";
/** Errors that are not caused by a particular row. */
export const noSpace = new RegExp(`^(?:out of memory|${fullDatabase}|the disk is full|no room for the log)`);

/** Sends the requests of an import to the leader. The caller needs only the permission `execute`. */
export class ImportRequests {
  readonly #context: RouteContext;
  readonly #budget: ImportBudget;
  readonly #timeoutMs: number;
  #parts: Uint8Array[] = [];
  #spans: (Span | null)[] = [];
  /** Size of the statements that were added and not yet sent. */
  bytes = 0;
  /** The idempotency key of the import, or undefined. */
  #idempotencyKey: IdempotencyKey | undefined;

  constructor(context: RouteContext, budget: ImportBudget, timeoutMs: number) {
    this.#context = context;
    this.#budget = budget;
    this.#timeoutMs = timeoutMs;
  }

  /** Whether the rows go into a named database, whose size may be limited. */
  get hasQuota(): boolean {
    return this.#context.parameters.database !== null;
  }

  /**
   * Bytes by which a request may grow to avoid staging tables. Concurrent imports share this small part of the budget for bodies. Named
   * databases get none of it, so that tenants can't exhaust that budget.
   */
  get spareBytes(): number {
    const { bodyMemory, config } = this.#context;
    if (this.hasQuota || config.processMemory?.allows(0, spareBytesMax) === false) return 0;
    return Math.min(spareBytesMax, config.bodiesBytesMax / 16) - bodyMemory.heldBy(null);
  }

  /** Returns whether this node is the leader. A follower can't tell whether the leader has memory for a large request. */
  async isLeader(): Promise<boolean> {
    const reply = await this.#context.service.leader({ timeoutMs: 0, retries: 0 });
    return reply.type === "leader" && reply.node.id === this.#context.config.nodeId;
  }

  /** Returns the rows of a query whose values are all strings. */
  async read(sql: string): Promise<readonly (readonly string[])[]> {
    const { service, caller } = this.#context;
    const rows = await new OwnSql(service, caller).batch("execute", [[sql]], this.#options(false));
    if (!rows.ok) throw this.#errorOf(rows.error);
    return rows.value.flat().map((row) => row.map((value) => value ?? ""));
  }

  /** Gives the import a key. `digest` identifies its file and parameters. Throws an `ImportAbort` if the key is known or refused. */
  async useKey(idempotencyKey: IdempotencyKey, digest: string): Promise<void> {
    this.#idempotencyKey = { ...idempotencyKey, outer: { digest, answer: "" } };
    await this.#execute("SELECT 1", false, this.#idempotencyKey);
  }

  /** Like `send`, for the transaction that completes the import. Returns the response, which a repeated import gets too. */
  async commit(report: ImportReport): Promise<Outcome<string, RefusedStatement>> {
    const answer = JSON.stringify(report, null, this.#context.parameters.pretty ? 4 : 0);
    const key = this.#idempotencyKey;
    const sent = await this.#send(false, key?.outer && { ...key, outer: { ...key.outer, answer } });
    return sent.ok ? done(finalReport(answer, sent.value)) : sent;
  }

  /** Adds a statement to the next transaction. */
  add(sql: string, span: Span | null = null): void {
    if (this.#parts.length === 0)
      for (const name of this.#context.parameters.pragmas) this.#add(`PRAGMA ${name}=1`, null);
    this.#add(sql, span);
  }

  #add(sql: string, span: Span | null): void {
    // A statement that is far too long is refused before the time for encoding it is spent.
    this.#take(sql.length);
    const part = encoder.encode((this.#parts.length === 0 ? "[" : ",") + JSON.stringify(sql));
    this.#take(part.length - sql.length);
    this.#parts.push(part);
    this.#spans.push(span);
  }

  #take(bytes: number): void {
    this.#budget.take(bytes);
    this.bytes += bytes;
  }

  /** Forgets the statements that were added. */
  clear(): void {
    for (const part of this.#parts) freeBytes(part);
    this.#budget.release(this.bytes);
    [this.#parts, this.#spans, this.bytes] = [[], [], 0];
  }

  /** Runs the added statements in one transaction, and returns null if it commits. With `isCleanup`, runs even after a disconnect. */
  async send(isCleanup = false): Promise<RefusedStatement | null> {
    const sent = await this.#send(isCleanup);
    return sent.ok ? null : sent.error;
  }

  async #send(isCleanup: boolean, idempotencyKey?: IdempotencyKey): Promise<Outcome<ChangeCounts, RefusedStatement>> {
    if (this.#parts.length === 0) return done({});
    const body = joinBytes([...this.#parts, encoder.encode("]")]);
    for (const part of this.#parts.splice(0)) freeBytes(part);
    try {
      return await this.#execute(body, isCleanup, idempotencyKey);
    } finally {
      this.clear();
    }
  }

  /** Ends an import that ran out of space. Exceeding a quota is not a server error, and a retry would not help. */
  outOfSpace(message: string): ImportAbort {
    const { database } = this.#context.parameters;
    if (database === null || !message.startsWith(fullDatabase)) return new ImportAbort(textError(507, message));
    return new ImportAbort(textError(409, `${message}: the rows exceed the bytes_max of database ${database}`));
  }

  async #execute(
    sql: string | Bytes,
    isCleanup: boolean,
    idempotencyKey?: IdempotencyKey,
  ): Promise<Outcome<ChangeCounts, RefusedStatement>> {
    const { service, caller: own } = this.#context;
    const { authorization, remoteAddress } = own;
    const caller = isCleanup ? { authorization, remoteAddress, isClosed: () => false } : own;
    const end = await new OwnSql(service, caller).execute(sql, withKey(this.#options(true), idempotencyKey));
    if (end.ok && end.value.replayed !== null) throw new ImportAbort(replayed(jsonResponse(end.value.replayed)));
    if (end.ok) return done(end.value.body);
    // A deferred foreign key fails the COMMIT, and so the whole request.
    if (end.error.type === "error" && plainMessage(end.error).endsWith(missingParent))
      return failed({ span: null, message: plainMessage(end.error) });
    if (end.error.type !== "statement") throw this.#errorOf(end.error);
    return failed({ span: this.#spans[end.error.at] ?? null, message: end.error.message });
  }

  #options(transaction: boolean): RequestOptions {
    const { execute } = this.#context.parameters.requestOptions;
    const { dbTimeoutMs } = execute.options.limits;
    const options = optionsOf({ ...execute.options.target, isStrict: true, transaction, dbTimeoutMs });
    return { ...execute, options, timeoutMs: this.#timeoutMs };
  }

  #errorOf(failure: OwnFailure): Error {
    if (failure.type !== "error" && failure.type !== "statement")
      return new ImportAbort(refusalResponse(failure, this.#context));
    if (failure.type === "error" && kindOf(failure).effect !== "none")
      return new ImportAbort(failureResponse(failure, 500));
    const message = plainMessage(failure);
    if (noSpace.test(message)) return this.outOfSpace(message);
    return /constraint failed/.test(message) ? new InvalidFileError(message) : new ImportAbort(textError(500, message));
  }
}
