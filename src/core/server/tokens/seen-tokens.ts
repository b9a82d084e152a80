/** What the cluster knows about the guests of its tokens, whether they are connected or not. See `edge/hub/sightings.ts`. */
import type { ClusterKeys } from "../../auth/mod.ts";
import { done, type Outcome } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import { outdatedMember } from "../../cluster/settings/mod.ts";
import { readJsonBody } from "../../peers/transport/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import {
  type Caller,
  type GuestRow,
  housekeeper,
  internalOptions,
  type OwnFailure,
  OwnSql,
  type Service,
} from "../../service/mod.ts";
import type { Sighting, TokenRow } from "../../sql/request/mod.ts";
import { optionsOf, plainOptions } from "../../sql/results/mod.ts";

const saveMsMax = 10_000;
const askMsMax = 2_000;
const readOptions = internalOptions("linearizable", optionsOf({ associative: true }), 5_000);

/** A row of `sqlite_seen`. */
export interface SeenRow extends Pick<Sighting, "name" | "pending" | "rejected"> {
  readonly at: number;
}

/** The field `seen` of a listed token. */
interface SeenReport {
  readonly at: string;
  readonly connected: boolean;
  readonly outbox_pending: number | null;
  readonly outbox_rejected: number | null;
}

interface SeenParts {
  readonly host: Pick<NodeHost, "cluster" | "network" | "isOpen">;
  readonly service: Pick<Service, "submit">;
  readonly keys: ClusterKeys;
  readonly clock: Clock;
  /** This node's own guests. */
  listGuests(): readonly GuestRow[];
}

export class SeenTokens {
  readonly #parts: SeenParts;

  constructor(parts: SeenParts) {
    this.#parts = parts;
  }

  /** Resolves to whether they are committed. Nothing is saved while a member would show the table to clients. */
  async save(sightings: readonly Sighting[]): Promise<boolean> {
    const { host, service, keys } = this.#parts;
    if (!host.isOpen || host.cluster.leader === null || (await outdatedMember(host, "token-changes")) !== null)
      return false;
    const caller = { ...housekeeper, authorization: `Bearer ${keys.current[0].adminSecret}` };
    const options = internalOptions("weak", plainOptions, saveMsMax);
    return (await new OwnSql(service, caller).catalog({ type: "see-tokens", sightings }, options)).ok;
  }

  /** Returns the reports for a page of tokens, by name. A token that no guest has used has none. */
  async reportsOf(
    tokens: readonly TokenRow[],
    caller: Caller,
  ): Promise<Outcome<ReadonlyMap<string, SeenReport>, OwnFailure>> {
    const reports = new Map<string, SeenReport>();
    if (tokens.length === 0) return done(reports);
    const sql = "SELECT * FROM sqlite_seen WHERE name IN (SELECT value FROM json_each(?))";
    const names = JSON.stringify(tokens.map(({ name }) => name));
    const rows = await new OwnSql(this.#parts.service, caller).query<SeenRow>([sql, names], readOptions);
    if (!rows.ok) return rows;
    for (const { name, at, pending, rejected } of rows.value)
      reports.set(name, {
        at: new Date(at).toJSON(),
        connected: false,
        outbox_pending: pending,
        outbox_rejected: rejected,
      });
    const mayHaveGuests = reports.size > 0 || tokens.some(({ perms }) => perms.includes("replicate"));
    if (!mayHaveGuests) return done(reports);
    const at = new Date(this.#parts.clock.nowMs()).toJSON();
    for (const [name, guests] of Map.groupBy(await this.#connectedGuests(), ({ token }) => token)) {
      const highest = (count: "outbox_pending" | "outbox_rejected"): number =>
        Math.max(...guests.map((guest) => guest[count]));
      reports.set(name, {
        at,
        connected: true,
        outbox_pending: highest("outbox_pending"),
        outbox_rejected: highest("outbox_rejected"),
      });
    }
    return done(reports);
  }

  /** Returns the guests of all members that answer. */
  async #connectedGuests(): Promise<readonly GuestRow[]> {
    const { host, listGuests } = this.#parts;
    const lists = host.cluster.configuration.members.map(async ({ id, address }) => {
      if (id === host.cluster.id) return listGuests();
      const result = await host.network.call(address, "guests", {}, { timeoutMs: askMsMax, isTransfer: true });
      return result.type === "answered" ? readJsonBody<readonly GuestRow[]>(result.body).catch(() => []) : [];
    });
    return (await Promise.all(lists)).flat();
  }
}
