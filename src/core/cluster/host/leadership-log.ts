import type { LogLevel } from "../../config/mod.ts";
import type { ClusterState } from "../../consensus/node/mod.ts";
import type { Logger } from "../../ports/mod.ts";

const levels: readonly LogLevel[] = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "OFF"];

/** Logs leader changes, and also role and membership changes if `-raft-log-level` allows. */
export class LeadershipLog {
  readonly #cluster: ClusterState;
  readonly #log: Logger;
  readonly #level: number;
  #role: ClusterState["role"];
  #leader: ClusterState["leader"];
  #members = "";

  constructor(cluster: ClusterState, log: Logger, level: LogLevel) {
    this.#cluster = cluster;
    this.#log = log;
    this.#level = levels.indexOf(level);
    this.#role = cluster.role;
    this.#leader = cluster.leader;
    cluster.watch(() => this.#logChanges());
  }

  #logChanges(): void {
    const { role, leader, term, configuration } = this.#cluster;
    if (role !== this.#role) this.#logRaft("DEBUG", `${role} in term ${term}`);
    if (leader !== this.#leader) {
      if (leader !== null) this.#log.log("store", `node ${leader} leads in term ${term}`);
      else this.#logRaft("WARN", `node ${this.#leader} is no longer the leader; the new leader is unknown`);
    }
    const members = configuration.members.map(({ id, voter }) => (voter ? id : `${id} (read replica)`)).join(", ");
    if (members !== this.#members) this.#logRaft("INFO", `members of the cluster: ${members || "none"}`);
    this.#role = role;
    this.#leader = leader;
    this.#members = members;
  }

  /** Writes a line in the format of rqlite's Raft: `[WARN]  message`. */
  #logRaft(level: LogLevel, text: string): void {
    if (levels.indexOf(level) >= this.#level) this.#log.log("raft", `${`[${level}]`.padEnd(7)} ${text}`);
  }
}
