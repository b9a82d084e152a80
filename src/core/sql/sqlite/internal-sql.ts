import { done, failed, type Outcome, present } from "../../base/mod.ts";
import { isTransientCode } from "../bindings/mod.ts";
import type { SqlError, SqlStatement } from "./api.ts";
import { type Compiler, type CompilerOwner, interrupted, type Prepared, type Reuse } from "./compiler.ts";
import { partsToCheck } from "./definition-parts.ts";
import type { ObservedWrites } from "./observed-writes.ts";
import { isUnknownName } from "./quoted-names.ts";
import type { Statement } from "./statement.ts";

/** How many statements of `run` and of `runNested` stay prepared. */
const keptStatementsMax = 64;
const nestedStatementsMax = 256;
const encoder = new TextEncoder();

interface Owner extends CompilerOwner {
  readonly observed: ObservedWrites | null;
  shouldInterrupt(): boolean;
}

/** Runs quolite's own SQL on a connection, exactly as it is written and with all rights. `SqlConnection` describes the methods. */
export class InternalSql {
  readonly #owner: Owner;
  readonly #compiler: Compiler;
  readonly #kept = new Map<string, Statement>();
  readonly #nested = new Map<string, Statement>();

  constructor(owner: Owner, compiler: Compiler) {
    this.#owner = owner;
    this.#compiler = compiler;
  }

  run(sql: string): Outcome<null, SqlError> {
    return this.#trust(() => {
      const known = this.#kept.get(sql);
      return known === undefined ? this.#runText(sql) : runToEnd(known);
    });
  }

  read(sql: string | Uint8Array, onRow: (row: SqlStatement) => void): Outcome<null, SqlError> {
    return this.#trust(() => {
      this.#owner.schema.verify();
      const prepared = this.#prepare(typeof sql === "string" ? encoder.encode(sql) : sql, 0, "never");
      if (!prepared.ok) return prepared;
      const { statement } = prepared.value;
      if (statement === null) return done(null);
      // Explaining a write resets `changes()`, which the client's next statement may read.
      const counters = statement.explain === 0 ? null : this.#owner.counters();
      const result = runToEnd(statement, onRow);
      this.#compiler.finalize(statement);
      if (counters !== null) this.#owner.restoreCounters(counters);
      return result;
    });
  }

  /** Returns the error of a definition that has an unknown name in double quotes, or null. */
  checkNames(definition: string): SqlError | null {
    if (!definition.includes('"')) return null;
    const hasRow = (query: string): boolean => {
      let isFound = false;
      void this.read(query, () => {
        isFound = true;
      });
      return isFound;
    };
    return this.#trust(() => {
      this.#owner.schema.verify();
      for (const part of partsToCheck(encoder.encode(definition), hasRow)) {
        if (this.#owner.shouldInterrupt()) return interrupted;
        const compiled = this.#compiler.compile(part, 0, "never", "check");
        const { error } = compiled;
        if (error === null) this.#compiler.discard(compiled);
        // The offset would be one in the part.
        else if (isUnknownName(error) || isTransientCode(error.code))
          return { code: error.code, message: error.message };
      }
      return null;
    });
  }

  runNested<T>(
    sql: string,
    bind: (statement: SqlStatement) => void,
    read: (row: SqlStatement) => T,
    writable: "own-tables" | "all-tables",
  ): Outcome<T | null, SqlError> {
    const { heap, authorizer, observed } = this.#owner;
    const { running } = heap;
    const { author } = authorizer;
    // The outer statement's time limit must not abort this connection's work.
    heap.running = this.#owner;
    authorizer.author = writable === "own-tables" ? "nested" : "internal";
    if (observed !== null) observed.isPaused = true;
    try {
      const statement = this.#nested.get(sql) ?? this.#addNested(sql);
      if ("code" in statement) return failed(statement);
      bind(statement);
      const step = statement.step();
      const value = step === "row" ? read(statement) : null;
      statement.reset();
      return typeof step === "object" ? failed(step) : done(value);
    } finally {
      authorizer.author = author;
      if (observed !== null) observed.isPaused = false;
      heap.running = running;
    }
  }

  /** Prepares the query that a client runs in place of its PRAGMA. */
  prepareAnswer(sql: string): Prepared {
    return this.#trust(() => this.#prepare(encoder.encode(sql), 0, "never"));
  }

  #addNested(sql: string): Statement | SqlError {
    const prepared = this.#prepare(encoder.encode(sql), 0, "likely");
    if (!prepared.ok) return prepared.error;
    const statement = present(prepared.value.statement, "the text has a statement");
    if (this.#nested.size === nestedStatementsMax) {
      for (const old of this.#nested.values()) this.#compiler.finalize(old);
      this.#nested.clear();
    }
    this.#nested.set(sql, statement);
    return statement;
  }

  #runText(sql: string): Outcome<null, SqlError> {
    const bytes = encoder.encode(sql);
    for (let from = 0; ;) {
      const prepared = this.#prepare(bytes, from, "likely");
      if (!prepared.ok) return prepared;
      const { statement, tail } = prepared.value;
      if (statement === null) return done(null);
      const result = runToEnd(statement);
      const isWhole = tail === bytes.length && statement.text.length === bytes.length;
      if (result.ok && isWhole && this.#kept.size < keptStatementsMax) this.#kept.set(sql, statement);
      else this.#compiler.finalize(statement);
      if (!result.ok) return result;
      from = tail;
    }
  }

  #prepare(sql: Uint8Array, from: number, reuse: Reuse): Prepared {
    return this.#compiler.adopt(this.#compiler.compile(sql, from, reuse));
  }

  /** Runs `work` while the authorizer allows all SQL. Calls may nest, because an observer runs SQL during a statement. */
  #trust<T>(work: () => T): T {
    const { authorizer, schemaFilter } = this.#owner;
    const { author } = authorizer;
    schemaFilter.reveal();
    if (author === "client") authorizer.author = "internal";
    try {
      return work();
    } finally {
      authorizer.author = author;
    }
  }
}

function runToEnd(statement: Statement, onRow?: (row: SqlStatement) => void): Outcome<null, SqlError> {
  let step = statement.step();
  for (; step === "row"; step = statement.step()) onRow?.(statement);
  statement.reset();
  return step === "done" ? done(null) : failed(step);
}
