import type { Clock, Logger } from "../../ports/mod.ts";
import type { Caller } from "../../service/mod.ts";
import type { RequestOutline } from "../../sql/request/mod.ts";
import { type EarlierKeys, failedReply, isHrana, type JsonReply } from "../../sql/results/mod.ts";
import { pragmaRules } from "../../sql/sqlite/mod.ts";
import type { KeysOff } from "../../storage/log/mod.ts";
import type { RequestContext } from "./request-context.ts";
import { outlineOfWork } from "./request-way.ts";
import type { StatementWork } from "./statement-task.ts";

const endsAtOnce = "it ends with its request or stream, so send it together with the statements that it is meant for";
const keysAdvice = ". libSQL's clients have foreign keys on, and migrate() turns them off; other clients follow -fk";

/**
 * Settings that are refused if they are turned on for no statement, because later statements would silently give other data:
 * LIKE would match more rows, and a RENAME would rewrite the references to the table.
 */
const refusedAlone = ["case_sensitive_like", "legacy_alter_table"];

/** Time for which `PRAGMA foreign_keys=OFF` counts if no `ON` follows. */
const keysOffMs = 3_600_000;
/** Time after an `ON` that may be another program's, within which a CREATE TABLE shows that the migration goes on. */
const contestedMs = 10_000;
/** Most databases with such a PRAGMA that the leader remembers, and that fit into the cluster's settings. */
const [databasesMax, sharedMax] = [1_024, 8];
/** Longer requests have more than a PRAGMA, and are not worth reading twice. */
const forwardedBytesMax = 4_096;

/** A database in which foreign keys have been turned off. */
interface Migration {
  /** The sender's credentials. Null stands for everybody: there were several senders, or a former leader has seen them. */
  readonly sender: string | null;
  /** Unix time. */
  untilMs: number;
  /** True from a CREATE TABLE until the next DROP TABLE. An `ON` in between is that of another program. */
  isCopying: boolean;
  /** `contested`: an `ON` has come before any write, so it may be that of another program which has just connected. */
  phase: "sent" | "used" | "contested";
}

/** The part of the cluster's settings that holds these PRAGMAs. */
interface KeysOffSettings {
  readonly keysOff: KeysOff | null;
  shareKeysOff(current: () => KeysOff | null): Promise<void>;
}

/** Returns the FNV-1a hash of the database's name, which is short enough for the cluster's settings. */
function databaseKey({ terms }: StatementWork): string {
  const add = (hash: number, letter: string): number => Math.imul(hash ^ letter.charCodeAt(0), 0x01000193);
  return ([...(terms.options.database ?? "")].reduce(add, 0x811c9dc5) >>> 0).toString(36);
}

const isSender = ({ sender }: Migration, { authorization }: Caller): boolean =>
  sender === null || sender === (authorization ?? "");

/**
 * Handles PRAGMAs that can't have their usual effect, above all settings in a request without other statements. Drivers send
 * harmless ones whenever they connect, so those are only logged, once for each name.
 *
 * Migration tools send `PRAGMA foreign_keys=OFF` like that, and then copy, drop and rename a table in further requests. So this
 * one holds for the sender's DROP TABLE. It holds for nothing else, because other programs may have the same credentials.
 * The leader commits it to the cluster's settings before it answers, so that it outlasts restarts and elections.
 */
export class LonePragmas {
  readonly #host: Pick<RequestContext, "cluster">;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #logged = new Set<string>();
  /** By `databaseKey`. */
  readonly #migrations = new Map<string, Migration>();
  /** The term in which `#migrations` was read from the settings. */
  #term = 0;
  /** Unix time until which `#migrations` may be incomplete, because there were too many. */
  #doubtUntilMs = 0;
  /** Set once the node has all its parts. */
  settings: KeysOffSettings | null = null;

  constructor(host: Pick<RequestContext, "cluster">, clock: Clock, log: Logger) {
    this.#host = host;
    this.#clock = clock;
    this.#log = log;
  }

  /** Returns the error if a request must be refused, otherwise null. */
  check({ format }: StatementWork, { pragmas, isOnlyPragmas }: RequestOutline): JsonReply | null {
    for (const { name, isOn } of pragmas) {
      // Programs send `recursive_triggers` through libSQL's clients when they start, and libSQL's server accepts it.
      const isRefused = name === "recursive_triggers" ? format === "single" : refusedAlone.includes(name);
      if (isOnlyPragmas && isOn && isRefused && isHrana(format))
        return failedReply({ code: "SQLITE_MISUSE", message: `PRAGMA ${name} would have no effect: ${endsAtOnce}` });
      const reason = this.#logged.has(name) ? null : reasonOf(name, isOnlyPragmas);
      if (reason === null) continue;
      this.#logged.add(name);
      this.#log.log("http", `a client's PRAGMA ${name} ${reason}`);
    }
    return null;
  }

  /** Takes note of a request on the leader, and returns it with the option `earlierKeys`. Without an outline, it was forwarded. */
  follow(work: StatementWork, caller: Caller, known?: RequestOutline): StatementWork | Promise<StatementWork> {
    const { cluster } = this.#host;
    if (cluster.role !== "leader" || work.endpoint === "query" || work.direct !== undefined) return work;
    if (cluster.term !== this.#term) this.#inherit();
    const migration = this.#migrations.size === 0 ? undefined : this.#migrations.get(databaseKey(work));
    const pending = migration !== undefined && this.#clock.nowMs() < migration.untilMs ? migration : null;
    const outline = known ?? (pending !== null || work.body.length <= forwardedBytesMax ? outlineOfWork(work) : null);
    if (outline !== null && outline.loneKeys !== null) {
      if (outline.loneKeys === "off") this.#turnOff(work, caller, pending);
      else if (pending === null || pending.isCopying || !isSender(pending, caller)) return work;
      else if (pending.phase === "used") pending.untilMs = 0;
      else Object.assign(pending, { phase: "contested", untilMs: this.#clock.nowMs() + contestedMs });
      return this.settings?.shareKeysOff(() => this.#shared()).then(() => work) ?? work;
    }
    const earlierKeys = this.#earlierKeys(caller, pending);
    if (pending !== null && outline !== null) this.#advance(pending, outline, earlierKeys);
    if (earlierKeys === null) return work;
    return { ...work, terms: { ...work.terms, options: { ...work.terms.options, earlierKeys } } };
  }

  #earlierKeys(caller: Caller, pending: Migration | null): EarlierKeys | null {
    if (pending !== null && pending.phase !== "contested" && isSender(pending, caller)) return "off";
    // Other credentials may be the sender's renewed token.
    if (pending?.isCopying === true) return "unknown";
    return this.#doubtUntilMs > 0 && this.#clock.nowMs() < this.#doubtUntilMs ? "unknown" : null;
  }

  #advance(pending: Migration, { writes, tableChange }: RequestOutline, earlierKeys: EarlierKeys | null): void {
    if (writes && pending.phase === "sent") pending.phase = "used";
    if (tableChange === "drop") pending.isCopying &&= earlierKeys !== "off";
    else if (tableChange !== null) pending.isCopying = true;
    if (pending.isCopying && pending.phase === "contested" && earlierKeys === null) pending.untilMs += keysOffMs;
  }

  #turnOff(work: StatementWork, caller: Caller, pending: Migration | null): void {
    const nowMs = this.#clock.nowMs();
    for (const [key, { untilMs }] of this.#migrations) if (untilMs <= nowMs) this.#migrations.delete(key);
    const own = caller.authorization ?? "";
    const sender = pending === null || pending.sender === own ? own : null;
    const [untilMs, isCopying] = [nowMs + keysOffMs, pending?.isCopying === true];
    if (pending === null && this.#migrations.size >= databasesMax) this.#doubtUntilMs = untilMs;
    else this.#migrations.set(databaseKey(work), { sender, untilMs, isCopying, phase: "sent" });
  }

  #shared(): KeysOff | null {
    const nowMs = this.#clock.nowMs();
    const pending = [...this.#migrations].filter(([, { untilMs, phase }]) => nowMs < untilMs && phase !== "contested");
    const untilMs = Math.max(this.#doubtUntilMs, ...pending.map(([, migration]) => migration.untilMs));
    const isComplete = pending.length <= sharedMax && this.#doubtUntilMs <= nowMs;
    return untilMs <= nowMs ? null : { databases: isComplete ? pending.map(([key]) => key) : null, untilMs };
  }

  #inherit(): void {
    const { databases, untilMs } = this.settings?.keysOff ?? { databases: [], untilMs: 0 };
    this.#term = this.#host.cluster.term;
    this.#doubtUntilMs = databases === null ? untilMs : 0;
    this.#migrations.clear();
    // Programs that reconnect after an election send `ON`, which must not end a migration.
    for (const key of databases ?? [])
      this.#migrations.set(key, { sender: null, untilMs, isCopying: true, phase: "used" });
  }
}

function reasonOf(name: string, isAlone: boolean): string | null {
  const kind = pragmaRules[name]?.kind;
  if (kind === "fixed" || kind === "constant") return "has no effect: the node decides this value";
  if (kind !== "setting" || !isAlone) return null;
  if (name !== "foreign_keys") return `has no effect: ${endsAtOnce}`;
  return `has no effect, except that OFF holds for DROP TABLE: ${endsAtOnce}${keysAdvice}`;
}
