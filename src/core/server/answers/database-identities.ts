import { type DatabaseIdentity, databaseIdentity } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import { internalOptions, type LocalOperations, ownCaller } from "../../requests/local/mod.ts";
import { isListMissing, listedIdentity, listQuery } from "../../sql/request/mod.ts";

/** A node that can't reach the leader goes by its own copy after this time. */
const askMsMax = 1_000;
/** Stands for a name that the leader does not know, so that no database which gets it later matches. */
const nobody = databaseIdentity(2 ** 48);

type Found = Promise<DatabaseIdentity | undefined>;

/** Finds out which database has a name now, for work that goes on after its request was accepted. */
export class DatabaseIdentities {
  readonly #host: Pick<NodeHost, "cluster" | "network">;
  readonly #local: Pick<LocalOperations, "statements">;
  /** For each name, the lookup in progress, and the one that all later callers share. */
  readonly #lookups = new Map<string, { readonly running: Found; next: Found | null }>();

  constructor(host: Pick<NodeHost, "cluster" | "network">, local: Pick<LocalOperations, "statements">) {
    this.#host = host;
    this.#local = local;
  }

  /** The lookup begins after the call, so it sees every earlier change of names. Undefined: nobody can tell. */
  find(name: string): Found {
    const lookup = this.#lookups.get(name);
    if (lookup !== undefined) {
      lookup.next ??= lookup.running.then(() => this.#begin(name));
      return lookup.next;
    }
    return this.#begin(name);
  }

  /** Reads this node's list. Null: no database has the name. Undefined: the read has failed. */
  async findHere(name: string, level: "none" | "weak"): Promise<DatabaseIdentity | null | undefined> {
    const body = new TextEncoder().encode(listQuery({ name }));
    const query = { endpoint: "query", format: "text", body, requestOptions: internalOptions(level) } as const;
    const reply = await this.#local.statements(query, ownCaller);
    if (reply.type !== "json" || reply.failed) return undefined;
    const { values: [row] = [], error } = JSON.parse(new TextDecoder().decode(reply.body)).results[0];
    if (error !== undefined && !isListMissing(error)) return undefined;
    return row === undefined ? null : listedIdentity(row);
  }

  #begin(name: string): Found {
    const running = this.#ask(name).finally(() => {
      if (this.#lookups.get(name)?.next === null) this.#lookups.delete(name);
    });
    this.#lookups.set(name, { running, next: null });
    return running;
  }

  async #ask(name: string): Found {
    const { cluster, network } = this.#host;
    const isLeader = cluster.role === "leader";
    const leader = isLeader ? null : cluster.leaderMember;
    const result = leader && (await network.call(leader.address, "identity", { name }, { timeoutMs: askMsMax }));
    const isAnswered = result?.type === "answered";
    const found = isAnswered ? result.value.identity : await this.findHere(name, isLeader ? "weak" : "none");
    if (found !== null) return found;
    return isAnswered || isLeader ? nobody : undefined;
  }
}
