import type { Clock, Logger } from "../../ports/mod.ts";
import type { Caller } from "../../service/mod.ts";
import type { RequestOutline } from "../../sql/request/mod.ts";
import { failedReply, isHrana, type JsonReply } from "../../sql/results/mod.ts";
import { pragmaRules } from "../../sql/sqlite/mod.ts";
import { outlineOfWork } from "./request-way.ts";
import type { StatementWork } from "./statement-task.ts";

const endsAtOnce = "it ends with its request or stream, so send it together with the statements that it is meant for";
const keysAdvice = ". libSQL's clients have foreign keys on, and migrate() turns them off; other clients follow -fk";
/** Settings that are off by default, and change what statements do. */
const decisive = ["case_sensitive_like", "ignore_check_constraints", "legacy_alter_table", "recursive_triggers"];

/** Time for which `PRAGMA foreign_keys=OFF` counts if no `ON` follows. */
const keysOffMs = 3_600_000;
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

/** Sets a key as the newest of a map, and removes the oldest if there are more than `sizeMax`. */
function remember<Value>(map: Map<string, Value>, key: string, value: Value, sizeMax: number): void {
  map.delete(key);
  const [oldest = key] = map.set(key, value).keys();
  if (map.size > sizeMax) map.delete(oldest);
}

/**
 * Handles PRAGMAs that can't have their usual effect, above all settings in a request without other statements. Drivers send
 * harmless ones whenever they connect, so those are only logged, once for each name.
 *
 * Migration tools send `PRAGMA foreign_keys=OFF` like that, and then copy, drop and rename a table in further requests. So this
 * one holds for the sender's DROP TABLE. It holds for nothing else, because other programs may have the same credentials.
 */
export class LonePragmas {
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #logged = new Set<string>();
  /** By the name of the database, and then by the sender's credentials. */
  readonly #keysOff = new Map<string, Map<string, KeysOff>>();

  constructor(clock: Clock, log: Logger) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Takes note of a request. Returns the error if it must be refused, otherwise null. */
  check(work: StatementWork, outline: RequestOutline, caller: Caller): JsonReply | null {
    const { pragmas, isOnlyPragmas, loneKeys, tableChange } = outline;
    const off = this.#keysOffOf(work, caller);
    if (off !== null && tableChange !== null) off.isCopying = tableChange !== "drop";
    for (const { name, isOn } of pragmas) {
      if (isOnlyPragmas && isHrana(work.format) && decisive.includes(name) && isOn)
        return failedReply({ code: "SQLITE_MISUSE", message: `PRAGMA ${name} would have no effect: ${endsAtOnce}` });
      const reason = this.#logged.has(name) ? null : reasonOf(name, isOnlyPragmas);
      if (reason === null) continue;
      this.#logged.add(name);
      this.#log.log("http", `a client's PRAGMA ${name} ${reason}`);
    }
    if (loneKeys !== null) this.#noteKeys(work, caller, loneKeys === "on");
    return null;
  }

  /** Returns the request with the option `dropsWithoutKeys` if its sender has turned foreign keys off. */
  applyTo<Work extends StatementWork>(work: Work, caller: Caller): Work {
    if (work.direct !== undefined || this.#keysOffOf(work, caller) === null) return work;
    return { ...work, terms: { ...work.terms, options: { ...work.terms.options, dropsWithoutKeys: true } } };
  }

  /** Does both for a write that another node has checked. The sender's other requests may take other ways to this leader. */
  forwarded(work: StatementWork, caller: Caller): StatementWork {
    if (work.body.length <= forwardedBytesMax) this.check(work, outlineOfWork(work), caller);
    return this.applyTo(work, caller);
  }

  #keysOffOf({ terms }: StatementWork, { authorization }: Caller): KeysOff | null {
    if (this.#keysOff.size === 0) return null;
    const off = this.#keysOff.get(terms.options.database ?? "")?.get(authorization ?? "");
    return off !== undefined && this.#clock.monotonicMs() < off.untilMs ? off : null;
  }

  #noteKeys(work: StatementWork, caller: Caller, areOn: boolean): void {
    const [database, sender] = [work.terms.options.database ?? "", caller.authorization ?? ""];
    const senders = this.#keysOff.get(database) ?? new Map<string, KeysOff>();
    const isCopying = this.#keysOffOf(work, caller)?.isCopying === true;
    if (!areOn) remember(senders, sender, { untilMs: this.#clock.monotonicMs() + keysOffMs, isCopying }, sendersMax);
    else if (!isCopying) senders.delete(sender);
    if (senders.size === 0) this.#keysOff.delete(database);
    else remember(this.#keysOff, database, senders, databasesMax);
  }
}

function reasonOf(name: string, isAlone: boolean): string | null {
  const kind = pragmaRules[name]?.kind;
  if (kind === "fixed" || kind === "constant") return "has no effect: the node decides this value";
  if (kind !== "setting" || !isAlone) return null;
  if (name !== "foreign_keys") return `has no effect: ${endsAtOnce}`;
  return `has no effect, except that OFF holds for DROP TABLE: ${endsAtOnce}${keysAdvice}`;
}
