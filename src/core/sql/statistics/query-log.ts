/**
 * The log of `-query-log`, for one thread. Lines wait until the thread's current task has ended, so that those of an attempt which is
 * abandoned and run elsewhere can be taken back.
 */
import { formatGoDuration, logFields, logPhrase } from "../../base/mod.ts";
import type { Timers } from "../../ports/mod.ts";
import type { SqlStatement } from "../sqlite/mod.ts";
import { statementEnd, WordReader } from "../words/mod.ts";
import type { QueriesNote } from "./statement-notes.ts";

export interface QueryLogSettings {
  /** Shortest logged duration. */
  readonly durationMsMin: number;
  /** Whether the values of parameters replace their placeholders. */
  readonly showsValues: boolean;
}

interface LoggedRun {
  readonly attempt: object | null;
  /** Starts with the statement's text. */
  readonly sql: Uint8Array;
  /** Null if its connection can no longer be used. */
  readonly statement: SqlStatement | null;
  readonly db: string | null;
  readonly elapsedMs: number;
}

/** A longer statement is cut, and one whose values make it longer keeps its placeholders. */
const sqlBytesMax = 16 * 1024;
/** A long request sends its lines in parts of this length. */
const pendingLengthMax = 256 * 1024;

const decoder = new TextDecoder();

export class QueryLog {
  readonly #settings: QueryLogSettings;
  readonly #timers: Pick<Timers, "after">;
  readonly #send: (note: QueriesNote) => void;
  #pending: { readonly attempt: object | null; readonly line: string }[] = [];
  #pendingLength = 0;
  #cancelTimer: (() => void) | null = null;

  /** Returns null without settings. */
  static of(
    settings: QueryLogSettings | undefined,
    timers: Pick<Timers, "after">,
    send: (note: QueriesNote) => void,
  ): QueryLog | null {
    return settings === undefined ? null : new QueryLog(settings, timers, send);
  }

  private constructor(settings: QueryLogSettings, timers: Pick<Timers, "after">, send: (note: QueriesNote) => void) {
    this.#settings = settings;
    this.#timers = timers;
    this.#send = send;
  }

  ran({ attempt, sql, statement, db, elapsedMs }: LoggedRun): void {
    if (elapsedMs < this.#settings.durationMsMin) return;
    const expanded = this.#settings.showsValues ? statement?.expandedSql(sqlBytesMax) : null;
    const text = logPhrase(expanded ?? firstStatement(sql), sqlBytesMax).trim();
    const line = `${text} (${formatGoDuration(BigInt(Math.round(elapsedMs * 1e6)))})${logFields({ db })}`;
    this.#pending.push({ attempt, line });
    this.#pendingLength += line.length;
    if (this.#pendingLength > pendingLengthMax) this.#flush();
    else this.#cancelTimer ??= this.#timers.after(0, () => this.#flush());
  }

  retract(attempt: object): void {
    this.#pending = this.#pending.filter((entry) => entry.attempt !== attempt);
  }

  #flush(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    this.#pendingLength = 0;
    const lines = this.#pending.splice(0).map(({ line }) => line);
    if (lines.length > 0) this.#send({ type: "queries", lines });
  }
}

function firstStatement(sql: Uint8Array): string {
  const { at } = new WordReader(sql);
  const start = sql.subarray(at, at + sqlBytesMax);
  return decoder.decode(start.subarray(0, statementEnd(start, 0)));
}
