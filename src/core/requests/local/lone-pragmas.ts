import type { Clock, Logger } from "../../ports/mod.ts";
import type { Caller } from "../../service/mod.ts";
import type { RequestOutline } from "../../sql/request/mod.ts";
import { type BodyFormat, type EarlierKeys, failedReply, isHrana, type JsonReply } from "../../sql/results/mod.ts";
import { pragmaRules } from "../../sql/sqlite/mod.ts";
import type { RequestContext } from "./request-context.ts";
import { outlineOfWork } from "./request-way.ts";
import type { StatementWork } from "./statement-task.ts";

const endsAtOnce = "it ends with its request or stream, so send it together with the statements that it is meant for";
const keysAdvice = ". libSQL's clients have foreign keys on, and migrate() turns them off; other clients follow -fk";

/** Returns whether turning a setting on for no statement is an error. These settings change what statements do. */
function isRefusedAlone(name: string, format: BodyFormat): boolean {
  // Programs send this one through libSQL's clients when they start, and libSQL's server accepts it.
  if (name === "recursive_triggers") return format === "single";
  return isHrana(format) && ["case_sensitive_like", "ignore_check_constraints", "legacy_alter_table"].includes(name);
}

/** Time for which `PRAGMA foreign_keys=OFF` counts if no `ON` follows. */
const keysOffMs = 3_600_000;
/** Time for which a node reckons with an `OFF` that it doesn't know, or no longer honours. */
const doubtMs = 24 * keysOffMs;
/** Limits for the databases with such a PRAGMA, and for its senders in each. The oldest are forgotten first. */
const [databasesMax, sendersMax] = [1_024, 8];
/** Longer requests have more than a PRAGMA, and are not worth reading twice. */
const forwardedBytesMax = 4_096;

/** A client that has turned foreign keys off. */
interface KeysOff {
  readonly untilMs: number;
  /** True from a CREATE TABLE until the next DROP TABLE. An `ON` in between is that of another program with the same credentials. */
  isCopying: boolean;
}

/** A database in which foreign keys have been turned off. */
interface Migration {
  /** By the sender's credentials. */
  readonly senders: Map<string, KeysOff>;
  /** An `OFF` may be missing from `senders` because it has expired, was undone by another program, or came with an older token. */
  readonly doubtUntilMs: number;
}

/** Sets a key as the newest of a map. Removes the oldest if there are more than `sizeMax`, and returns whether it did. */
function remember<Value>(map: Map<string, Value>, key: string, value: Value, sizeMax: number): boolean {
  map.delete(key);
  const [oldest = key] = map.set(key, value).keys();
  return map.size > sizeMax && map.delete(oldest);
}

/** The letters `drop` as one number, and the bits that turn four ASCII letters into lower case. */
const [dropLetters, lowerCase] = [0x64726f70, 0x20202020];

/** Returns whether a body contains `drop` in any case. Unlike an outline, this sees all statements of every request. */
function mentionsDrop(body: Uint8Array): boolean {
  for (let at = 0, last = 0; at < body.length; at++) {
    last = (last << 8) | (body[at] ?? 0);
    if ((last | lowerCase) === dropLetters) return true;
  }
  return false;
}

/**
 * Handles PRAGMAs that can't have their usual effect, above all settings in a request without other statements. Drivers send
 * harmless ones whenever they connect, so those are only logged, once for each name.
 *
 * Migration tools send `PRAGMA foreign_keys=OFF` like that, and then copy, drop and rename a table in further requests. So this
 * one holds for the sender's DROP TABLE. It holds for nothing else, because other programs may have the same credentials.
 * It is not replicated, so where it may have been lost, the request gets the option `earlierKeys: "unknown"`.
 */
export class LonePragmas {
  readonly #host: Pick<RequestContext, "cluster">;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #logged = new Set<string>();
  /** By the name of the database. */
  readonly #migrations = new Map<string, Migration>();
  /** The newest term that a request has seen. A cluster is founded in term 1, so its first leader, in term 2, has missed nothing. */
  #term = 2;
  /** Like that of a `Migration`, for all databases. */
  #doubtUntilMs = 0;

  constructor(host: Pick<RequestContext, "cluster">, clock: Clock, log: Logger) {
    this.#host = host;
    this.#clock = clock;
    this.#log = log;
  }

  /** Takes note of a request. Returns the error if it must be refused, otherwise null. */
  check(work: StatementWork, outline: RequestOutline, caller: Caller): JsonReply | null {
    const { pragmas, isOnlyPragmas, loneKeys, tableChange } = outline;
    const off = this.#keysOffOf(work, caller);
    if (off !== null && tableChange !== null) off.isCopying = tableChange !== "drop";
    for (const { name, isOn } of pragmas) {
      if (isOnlyPragmas && isOn && isRefusedAlone(name, work.format))
        return failedReply({ code: "SQLITE_MISUSE", message: `PRAGMA ${name} would have no effect: ${endsAtOnce}` });
      const reason = this.#logged.has(name) ? null : reasonOf(name, isOnlyPragmas);
      if (reason === null) continue;
      this.#logged.add(name);
      this.#log.log("http", `a client's PRAGMA ${name} ${reason}`);
    }
    if (loneKeys !== null) this.#noteKeys(work, caller, loneKeys === "on");
    return null;
  }

  /** Returns the request with the option `earlierKeys` if its sender has turned foreign keys off, or may have. */
  applyTo<Work extends StatementWork>(work: Work, caller: Caller): Work {
    const earlierKeys = work.direct === undefined ? this.#earlierKeys(work, caller) : null;
    if (earlierKeys === null) return work;
    return { ...work, terms: { ...work.terms, options: { ...work.terms.options, earlierKeys } } };
  }

  #earlierKeys(work: StatementWork, caller: Caller): EarlierKeys | null {
    const { database = "", earlierKeys } = work.terms.options;
    if (work.endpoint === "query" || earlierKeys === "off") return null;
    if (this.#keysOffOf(work, caller) !== null) return "off";
    const { term } = this.#host.cluster;
    if (term > this.#term) [this.#term, this.#doubtUntilMs] = [term, this.#clock.monotonicMs() + doubtMs];
    const untilMs = Math.max(this.#doubtUntilMs, this.#migrations.get(database)?.doubtUntilMs ?? 0);
    return untilMs > 0 && mentionsDrop(work.body) && this.#clock.monotonicMs() < untilMs ? "unknown" : null;
  }

  /** Does both for a write that another node has checked. The sender's other requests may take other ways to this leader. */
  forwarded(work: StatementWork, caller: Caller): StatementWork {
    if (work.body.length <= forwardedBytesMax) this.check(work, outlineOfWork(work), caller);
    return this.applyTo(work, caller);
  }

  #keysOffOf({ terms }: StatementWork, { authorization }: Caller): KeysOff | null {
    if (this.#migrations.size === 0) return null;
    const off = this.#migrations.get(terms.options.database ?? "")?.senders.get(authorization ?? "");
    return off !== undefined && this.#clock.monotonicMs() < off.untilMs ? off : null;
  }

  #noteKeys(work: StatementWork, caller: Caller, areOn: boolean): void {
    const [database, sender] = [work.terms.options.database ?? "", caller.authorization ?? ""];
    const senders = this.#migrations.get(database)?.senders ?? new Map<string, KeysOff>();
    const isCopying = this.#keysOffOf(work, caller)?.isCopying === true;
    if (areOn) {
      if (!isCopying) senders.delete(sender);
      return;
    }
    const nowMs = this.#clock.monotonicMs();
    const doubtUntilMs = nowMs + doubtMs;
    remember(senders, sender, { untilMs: nowMs + keysOffMs, isCopying }, sendersMax);
    if (remember(this.#migrations, database, { senders, doubtUntilMs }, databasesMax))
      this.#doubtUntilMs = doubtUntilMs;
  }
}

function reasonOf(name: string, isAlone: boolean): string | null {
  const kind = pragmaRules[name]?.kind;
  if (kind === "fixed" || kind === "constant") return "has no effect: the node decides this value";
  if (kind !== "setting" || !isAlone) return null;
  if (name !== "foreign_keys") return `has no effect: ${endsAtOnce}`;
  return `has no effect, except that OFF holds for DROP TABLE: ${endsAtOnce}${keysAdvice}`;
}
