/**
 * Whether rqlite's routes enforce foreign keys must not depend on which node leads, so it is kept in the log. They are on if the cluster
 * has `-fk`, or in a database that has had a standalone `PRAGMA foreign_keys=ON`. The flag of a single node changes nothing: the leader
 * records a new value once all voters have it, which is how a rolling restart ends. Until then the cluster keeps the old one.
 */
import type { Term } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { ClusterState } from "../../consensus/node/mod.ts";
import { delay, type Logger, type Timers } from "../../ports/mod.ts";
import type { ForeignKeySetting } from "../../requests/local/mod.ts";
import type { ClusterSettings, OwnSql } from "../../service/mod.ts";
import type { DatabaseChoice } from "../../sql/results/mod.ts";
import type { SettingsHistory } from "../../storage/threads/mod.ts";
import type { SharedSettings } from "./shared-settings.ts";

const flags = ["on", "off", "unset"] as const;
/** A voter's `-fk`. It is `unknown` if the voter doesn't answer, or runs 0.8.0. */
export type VoterFlag = (typeof flags)[number] | "unknown";

const askMsMax = 1_000;
/** Interval at which a leader whose flag differs from the setting asks whether the other voters have been restarted with it. */
const retryMs = 1_000;

/** Returns the value that the leader has to record, or null. `recorded` is undefined if no leader has recorded one. */
export function flagToRecord(recorded: boolean | undefined, voters: readonly VoterFlag[]): boolean | null {
  if (recorded !== undefined) return voters.every((flag) => flag === (recorded ? "off" : "on")) ? !recorded : null;
  // A new cluster, or one of 0.8.0, must not run unchecked because a voter is down or has yet to be upgraded.
  return voters.includes("on") ? voters.every((flag) => flag === "on" || flag === "unknown") : null;
}

/** Whether foreign keys are on in the default database, or with `isNamed` in every named one. */
export const areForeignKeysOn = (settings: ClusterSettings, ownFlag: boolean, isNamed = false): boolean =>
  (settings.foreignKeysFlag ?? ownFlag) || (!isNamed && settings.foreignKeysPragma === true);

interface ForeignKeyParts {
  readonly host: {
    readonly cluster: Pick<ClusterState, "id" | "role" | "term" | "watch" | "configuration" | "configurationIndex">;
    readonly store: { readonly settings: Pick<SettingsHistory, "newest"> };
  };
  readonly config: Pick<Config, "foreignKeys" | "isForeignKeysSet">;
  readonly settings: Pick<SharedSettings, "setForeignKeys">;
  readonly sql: Pick<OwnSql, "catalog">;
  /** Returns the abilities of the node at an address, or none if it doesn't answer. */
  abilitiesOf(address: string, timeoutMs: number): Promise<readonly string[]>;
  readonly timers: Timers;
  readonly log: Logger;
  readonly stopping: AbortSignal;
}

export class ClusterForeignKeys implements ForeignKeySetting {
  settling: Promise<void> | null = null;
  readonly #parts: ForeignKeyParts;
  readonly #own: VoterFlag;
  /** The term and the configuration in which this node leads, or "". */
  #leading = "";

  constructor(parts: ForeignKeyParts) {
    const { foreignKeys, isForeignKeysSet } = parts.config;
    this.#parts = parts;
    this.#own = foreignKeys ? "on" : isForeignKeysSet ? "off" : "unset";
    parts.host.cluster.watch(() => this.#clusterChanged());
  }

  /** What this node lists among its abilities, so that the leader learns its flag. */
  get ability(): string {
    return `fk=${this.#own}`;
  }

  overrideFor(database: string | undefined): boolean | undefined {
    const { host, config } = this.#parts;
    const areOn = areForeignKeysOn(host.store.settings.newest, config.foreignKeys, database !== undefined);
    return areOn === config.foreignKeys ? undefined : areOn;
  }

  async keepPragma({ database, identity }: DatabaseChoice, isOn: boolean): Promise<boolean> {
    const { host, settings, sql } = this.#parts;
    if (database !== undefined) return (await sql.catalog({ type: "foreign-keys", database, identity, isOn })).ok;
    return (await settings.setForeignKeys("foreignKeysPragma", isOn, host.cluster.term)) === null;
  }

  get #recorded(): boolean | undefined {
    return this.#parts.host.store.settings.newest.foreignKeysFlag;
  }

  /** Whether this node's flag asks for a value that is not recorded. Only then can all voters agree on a new one. */
  get #wantsChange(): boolean {
    return this.#recorded === true ? this.#own === "off" : this.#own === "on";
  }

  #clusterChanged(): void {
    const { role, term, configurationIndex } = this.#parts.host.cluster;
    const leading = role === "leader" ? `${term} ${configurationIndex}` : "";
    if (leading === this.#leading) return;
    this.#leading = leading;
    this.settling = null;
    if (leading !== "") void this.#lead(term, leading);
  }

  async #lead(term: Term, leading: string): Promise<void> {
    const { timers, log, stopping, config } = this.#parts;
    const isLeading = (): boolean => this.#leading === leading && !stopping.aborted;
    const first = this.#recorded === undefined || this.#wantsChange ? this.#compare(term) : null;
    this.settling = this.#wantsChange ? first : null;
    await first;
    if (!isLeading()) return;
    this.settling = null;
    const recorded = this.#recorded;
    if (recorded === !config.foreignKeys)
      log.log("store", `the cluster keeps -fk=${recorded} until all voters are started with -fk=${!recorded}`);
    while (isLeading() && this.#wantsChange) {
      await delay(timers, retryMs, stopping);
      if (isLeading()) await this.#compare(term);
    }
  }

  async #compare(term: Term): Promise<void> {
    const { host, settings, log } = this.#parts;
    const others = host.cluster.configuration.members.filter(({ id, voter }) => voter && id !== host.cluster.id);
    const voters = [this.#own, ...(await Promise.all(others.map(({ address }) => this.#flagAt(address))))];
    const isOn = flagToRecord(this.#recorded, voters);
    if (isOn !== null && (await settings.setForeignKeys("foreignKeysFlag", isOn, term)) === null)
      log.log("store", `the cluster has -fk=${isOn}`);
  }

  async #flagAt(address: string): Promise<VoterFlag> {
    const names = await this.#parts.abilitiesOf(address, askMsMax);
    return flags.find((flag) => names.includes(`fk=${flag}`)) ?? "unknown";
  }
}
