import { readBasicHeader } from "../../auth/mod.ts";
import type { Clock, Logger } from "../../ports/mod.ts";
import type { Caller, Refusal } from "../../service/mod.ts";
import type { RequestSummary } from "../../sql/request/mod.ts";
import {
  type DatabaseChoice,
  type EarlierForeignKeys,
  type LocalOptions,
  unavailable,
  withLocal,
} from "../../sql/results/mod.ts";
import { pragmaRules } from "../../sql/sqlite/mod.ts";
import type { ForeignKeysOff } from "../../storage/log/mod.ts";
import type { RequestContext } from "./request-context.ts";
import type { SqlRequest } from "./sql-request.ts";

const endsAtOnce = "it ends with its request or stream, so send it together with the statements that it is meant for";

/** How long `PRAGMA foreign_keys=OFF` stays in effect if no `ON` follows. */
const foreignKeysOffMs = 3_600_000;
/** After an `ON` that may be another application's, a CREATE TABLE within this time shows that the migration is still running. */
const contestedMs = 10_000;
/** Maximum number of databases that the leader tracks, and that fit into the cluster settings. */
const [databasesMax, sharedMax] = [1_024, 8];
/** Maximum number of senders tracked per database. The oldest is evicted first. */
const sendersMax = 8;
const doubtersMax = 256;

/** A database in which foreign keys have been turned off. */
interface Migration {
  /** The results of `senderOf`. Null matches everybody, and is used when a former leader has not recorded them. */
  senders: readonly string[] | null;
  /** Senders of an `ON` that may have been meant to end this migration, or may have interrupted it. */
  doubters: readonly string[];
  /** Unix time. */
  untilMs: number;
  /**
   * True from a CREATE TABLE until the next DROP TABLE. An `ON` in between is attributed to another application.
   * Null after an election, because the former leader may have failed to record a CREATE TABLE.
   */
  isCopying: boolean | null;
  /** `contested`: an `ON` arrived before any write, so it may come from another application that has just connected. */
  phase: "sent" | "used" | "contested";
}

/** The part of the cluster's settings that holds these PRAGMAs. */
export interface ForeignKeysOffSettings {
  readonly foreignKeysOff: ForeignKeysOff | null;
  shareForeignKeysOff(current: () => ForeignKeysOff | null): Promise<void>;
}

/** Whether rqlite's routes enforce foreign keys. */
export interface ForeignKeySetting {
  /** Null unless this node has just begun to lead, and has yet to find out whether its `-fk` is the cluster's. */
  readonly settling: Promise<void> | null;
  /** Returns the option `hasForeignKeys`. A named database's own PRAGMA is in its catalog entry, where the worker threads find it. */
  overrideFor(database: string | undefined): boolean | undefined;
  /** Makes a standalone PRAGMA last. Returns whether that is committed. */
  keepPragma(choice: DatabaseChoice, isOn: boolean): Promise<boolean>;
}

/** The request to run, or the reply if it must not run. */
type Followed = SqlRequest | Promise<SqlRequest | Refusal>;

const notKept = unavailable("PRAGMA foreign_keys could not be stored in the cluster's log: send it again");

const withOptions = (work: SqlRequest, added: Partial<LocalOptions>): SqlRequest => ({
  ...work,
  requestOptions: { ...work.requestOptions, options: withLocal(work.requestOptions.options, added) },
});

/** Whether a request has rqlite's rules for foreign keys. `/db/transaction` sends its BEGIN in libSQL's format, as an `execute`. */
const followsSetting = ({ kind, requestOptions }: SqlRequest): boolean =>
  kind.format !== null && (kind.isWrite || !kind.isHrana) && !requestOptions.options.target.isStrict;

/** The PRAGMA at the top of a dump or a script is not standalone, and a token with table rules must not change what other users' statements do. */
const changesSetting = (work: SqlRequest, { isOnlyPragmas }: RequestSummary): boolean =>
  isOnlyPragmas &&
  followsSetting(work) &&
  !work.kind.isHrana &&
  work.requestOptions.options.target.tableRules === undefined;

/** Returns the FNV-1a hash of a name, which is short enough for the cluster's settings. */
function shortHash(name = ""): string {
  const add = (hash: number, letter: string): number => Math.imul(hash ^ letter.charCodeAt(0), 0x01000193);
  return ([...name].reduce(add, 0x811c9dc5) >>> 0).toString(36);
}

/** Identifies a user or a token. A password is left out, because its hash in the log could be cracked. */
const senderOf = ({ authorization }: Caller): string =>
  shortHash(readBasicHeader(authorization)?.username ?? authorization ?? "");

const isSender = ({ senders }: Migration, sender: string): boolean => senders?.includes(sender) ?? true;

/** Whether an `ON` may be meant to end the migration. One in the middle of a copy comes from another application. */
const mayEnd = (migration: Migration, sender: string): boolean =>
  isSender(migration, sender) && (migration.isCopying !== true || migration.senders === null);

const without = (senders: readonly string[] | null, sender: string): readonly string[] =>
  senders?.filter((other) => other !== sender) ?? [];

/** Encodes a migration for `ForeignKeysOff.states`. */
const stateOf = ({ isCopying, senders, doubters }: Migration): string =>
  [isCopying === true ? "c" : "", senders?.join() ?? "*", doubters.join()].join(":");

/** Reverses `stateOf`. Without a state, everybody may be the sender. */
function migrationOf(untilMs: number, state = ":*:"): Migration {
  const [copying, senders = [], doubters = []] = state
    .split(":")
    .map((list): readonly string[] => list.match(/[^,]+/g) ?? []);
  const isCopying = copying?.length === 0 ? null : true;
  return { senders: senders.includes("*") ? null : senders, doubters, untilMs, isCopying, phase: "used" };
}

/**
 * Handles PRAGMAs that can't have their usual effect, mainly connection settings sent in a request of their own. Applications send them
 * whenever they connect, so they are only logged, once per name. The exception is `PRAGMA foreign_keys` on rqlite's routes, which lasts as
 * it does in rqlite (`ForeignKeySetting`).
 *
 * Migration tools send `PRAGMA foreign_keys=OFF` this way, then copy, drop and rename a table in later requests. Where foreign keys
 * stay on, that PRAGMA applies to the sender's DROP TABLE, and to nothing else, because other applications may share the credentials. The
 * leader commits it to the cluster settings before it replies, so that it survives restarts and elections.
 */
export class StandalonePragmas {
  readonly #host: Pick<RequestContext, "cluster">;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #logged = new Set<string>();
  /** Keyed by the `shortHash` of the database's name. */
  readonly #migrations = new Map<string, Migration>();
  /** The term in which `#migrations` was read from the settings. */
  #term = 0;
  /** Unix time until which `#migrations` may be incomplete, because it overflowed. */
  #doubtUntilMs = 0;
  readonly settings: () => ForeignKeysOffSettings;
  readonly #foreignKeys: () => ForeignKeySetting;

  constructor(
    host: Pick<RequestContext, "cluster">,
    clock: Clock,
    log: Logger,
    settings: () => ForeignKeysOffSettings,
    foreignKeys: () => ForeignKeySetting,
  ) {
    this.#host = host;
    this.#clock = clock;
    this.#log = log;
    this.settings = settings;
    this.#foreignKeys = foreignKeys;
  }

  /** Logs the PRAGMAs of a request that have no effect. */
  warn(work: SqlRequest, summary: RequestSummary): void {
    for (const { name } of summary.pragmas) {
      if (name === "foreign_keys" && changesSetting(work, summary)) continue;
      const reason = this.#logged.has(name) ? null : reasonOf(name, summary.isOnlyPragmas);
      if (reason === null) continue;
      this.#logged.add(name);
      this.#log.log("http", `a client's PRAGMA ${name} ${reason}`);
    }
  }

  /** Adds the options that earlier PRAGMAs and the cluster's `-fk` give a request. */
  follow(work: SqlRequest, caller: Caller, summary: RequestSummary): Followed {
    const settling = followsSetting(work) ? this.#foreignKeys().settling : null;
    if (settling === null) return this.#track(this.withSetting(work), caller, summary);
    return settling.then(() => this.#track(this.withSetting(work), caller, summary));
  }

  /** The part of `follow` that a read needs. */
  withSetting(work: SqlRequest): SqlRequest {
    if (!followsSetting(work)) return work;
    const hasForeignKeys = this.#foreignKeys().overrideFor(work.requestOptions.options.target.database);
    return hasForeignKeys === undefined ? work : withOptions(work, { hasForeignKeys });
  }

  #track(work: SqlRequest, caller: Caller, summary: RequestSummary): Followed {
    const { cluster } = this.#host;
    if (cluster.role !== "leader" || work.kind.isReadOnly) return work;
    // A token with table rules can't drop a table, and must not disturb the migration of a user who can.
    if (work.requestOptions.options.target.tableRules !== undefined) return work;
    if (cluster.term !== this.#term) this.#inherit();
    const { database } = work.requestOptions.options.target;
    const migration = this.#migrations.size === 0 ? undefined : this.#migrations.get(shortHash(database));
    const pending = migration !== undefined && this.#clock.nowMs() < migration.untilMs ? migration : null;
    const sender = pending !== null || summary.loneForeignKeys === "off" ? senderOf(caller) : "";
    if (summary.loneForeignKeys !== null) {
      const isOn = summary.loneForeignKeys === "on";
      if (!isOn) this.#turnOff(shortHash(database), sender, pending);
      else if (pending !== null && mayEnd(pending, sender)) this.#turnOn(sender, pending);
      else return this.#keep(work, summary);
      return this.#share().then(() => this.#keep(work, summary));
    }
    const earlierForeignKeys = this.#earlierForeignKeys(sender, pending);
    if (pending !== null) this.#advance(pending, sender, summary, earlierForeignKeys);
    return earlierForeignKeys === null ? work : withOptions(work, { earlierForeignKeys });
  }

  async #keep(work: SqlRequest, summary: RequestSummary): Promise<SqlRequest | Refusal> {
    if (!changesSetting(work, summary)) return work;
    const isKept = await this.#foreignKeys().keepPragma(
      work.requestOptions.options.target,
      summary.loneForeignKeys === "on",
    );
    // After a lost leadership, the request itself finds the next leader.
    return isKept || this.#host.cluster.role !== "leader" ? work : notKept;
  }

  /** Forgets the PRAGMA of a database that was dropped or renamed, so that the next one with this name does not inherit it. */
  vacated(name: string): void {
    if (this.#host.cluster.role !== "leader" || !this.#migrations.delete(shortHash(name))) return;
    void this.#share();
  }

  #earlierForeignKeys(sender: string, pending: Migration | null): EarlierForeignKeys | null {
    if (pending !== null && pending.phase !== "contested" && isSender(pending, sender))
      return pending.doubters.includes(sender) ? "unknown" : "off";
    // Different credentials may be the sender's refreshed token.
    if (pending?.isCopying === true) return "unknown";
    return this.#doubtUntilMs > 0 && this.#clock.nowMs() < this.#doubtUntilMs ? "unknown" : null;
  }

  #advance(
    pending: Migration,
    sender: string,
    { writes, tableChange }: RequestSummary,
    earlierForeignKeys: EarlierForeignKeys | null,
  ): void {
    const former = stateOf(pending);
    if (writes && pending.phase === "sent") pending.phase = "used";
    if (tableChange === "drop" && earlierForeignKeys === "off") pending.isCopying = false;
    else if (tableChange !== null && tableChange !== "drop") pending.isCopying = true;
    // A known sender who begins a copy is still migrating.
    if (tableChange === "create" && pending.senders !== null) pending.doubters = without(pending.doubters, sender);
    if (pending.isCopying && pending.phase === "contested" && earlierForeignKeys === null)
      pending.untilMs += foreignKeysOffMs;
    if (stateOf(pending) !== former) void this.#share();
  }

  #turnOn(sender: string, pending: Migration): void {
    if (pending.isCopying !== false)
      pending.doubters = [...without(pending.doubters, sender), sender].slice(-doubtersMax);
    else if (without(pending.senders, sender).length > 0) pending.senders = without(pending.senders, sender);
    else if (pending.phase === "used") pending.untilMs = 0;
    else Object.assign(pending, { phase: "contested", untilMs: this.#clock.nowMs() + contestedMs });
  }

  #turnOff(key: string, sender: string, pending: Migration | null): void {
    const nowMs = this.#clock.nowMs();
    for (const [each, { untilMs }] of this.#migrations) if (untilMs <= nowMs) this.#migrations.delete(each);
    const others = pending === null || pending.phase === "contested" ? [] : without(pending.senders, sender);
    const senders = pending?.senders === null ? null : [...others, sender].slice(-sendersMax);
    const [untilMs, isCopying] = [nowMs + foreignKeysOffMs, pending === null ? false : pending.isCopying];
    const doubters = without(pending?.doubters ?? null, sender);
    if (pending === null && this.#migrations.size >= databasesMax) this.#doubtUntilMs = untilMs;
    else this.#migrations.set(key, { senders, doubters, untilMs, isCopying, phase: "sent" });
  }

  #share(): Promise<void> {
    return this.settings().shareForeignKeysOff(() => this.#shared());
  }

  #shared(): ForeignKeysOff | null {
    const nowMs = this.#clock.nowMs();
    const pending = [...this.#migrations].filter(([, { untilMs, phase }]) => nowMs < untilMs && phase !== "contested");
    const untilMs = Math.max(this.#doubtUntilMs, ...pending.map(([, migration]) => migration.untilMs));
    const isComplete = pending.length <= sharedMax && this.#doubtUntilMs <= nowMs;
    if (untilMs <= nowMs) return null;
    if (!isComplete) return { databases: null, untilMs };
    return {
      databases: pending.map(([key]) => key),
      untilMs,
      states: pending.map(([, migration]) => stateOf(migration)),
    };
  }

  #inherit(): void {
    const { databases, untilMs, states }: ForeignKeysOff = this.settings().foreignKeysOff ?? {
      databases: [],
      untilMs: 0,
    };
    this.#term = this.#host.cluster.term;
    this.#doubtUntilMs = databases === null ? untilMs : 0;
    this.#migrations.clear();
    for (const [at, key] of (databases ?? []).entries()) this.#migrations.set(key, migrationOf(untilMs, states?.[at]));
  }
}

function reasonOf(name: string, isAlone: boolean): string | null {
  const kind = pragmaRules[name]?.kind;
  if (kind === "fixed" || kind === "constant") return "has no effect: the node decides this value";
  if (kind !== "setting" || !isAlone) return null;
  if (name !== "foreign_keys") return `has no effect: ${endsAtOnce}`;
  return `has no effect, except that OFF holds for DROP TABLE: ${endsAtOnce}`;
}
