/** The metrics that come from the tables of tokens. Only the leader has them, so that each series exists once. */
import type { NodeHost } from "../../cluster/host/mod.ts";
import { type Clock, delay, type Timers } from "../../ports/mod.ts";
import { type LocalOperations, localSql } from "../../requests/local/mod.ts";
import { internalOptions } from "../../service/mod.ts";
import { optionsOf } from "../../sql/results/mod.ts";
import type { SeenRow } from "./seen-tokens.ts";

/** How long a scrape waits for a reader, before it makes do with the last values. */
const readMsMax = 500;
const dayMs = 24 * 3_600_000;
const readOptions = internalOptions("none", optionsOf({ associative: true }));
/** The limits keep the series that an alert is about. */
const seenSql =
  "SELECT sqlite_seen.* FROM sqlite_seen JOIN sqlite_tokens USING (name) ORDER BY pending + rejected > 0 DESC, at LIMIT 10000";
const expirySql =
  "SELECT name, expires FROM sqlite_tokens WHERE expires > ? AND name NOT GLOB '*~*' ORDER BY expires LIMIT 1000";

export interface TokenReadings {
  readonly seen: readonly SeenRow[];
  /** Includes the tokens that have expired within the last day. */
  readonly expiring: readonly { readonly name: string; readonly expires: number }[];
}

const nothing: TokenReadings = { seen: [], expiring: [] };

interface GaugeContext {
  readonly host: Pick<NodeHost, "cluster">;
  readonly local: Pick<LocalOperations, "statements">;
  readonly settings: { readonly current: { readonly tokens?: true } };
}

export class TokenGauges {
  readonly #context: GaugeContext;
  readonly #ports: { readonly clock: Clock; readonly timers: Timers };
  #readings = nothing;
  #reading: Promise<void> | null = null;

  constructor(context: GaugeContext, ports: { readonly clock: Clock; readonly timers: Timers }) {
    this.#context = context;
    this.#ports = ports;
  }

  /** As of the last `measure`. */
  get readings(): TokenReadings {
    return this.#context.host.cluster.role === "leader" ? this.#readings : nothing;
  }

  async measure(): Promise<void> {
    const { host, settings } = this.#context;
    if (host.cluster.role !== "leader" || !settings.current.tokens) return;
    this.#reading ??= this.#read().finally(() => {
      this.#reading = null;
    });
    const read = new AbortController();
    await Promise.race([this.#reading, delay(this.#ports.timers, readMsMax, read.signal)]);
    read.abort();
  }

  async #read(): Promise<void> {
    const sql = localSql(this.#context.local);
    const seen = await sql.query<SeenRow>([seenSql], readOptions);
    const sinceMs = this.#ports.clock.nowMs() - dayMs;
    const expiring = await sql.query<TokenReadings["expiring"][number]>([expirySql, sinceMs], readOptions);
    if (seen.ok && expiring.ok) this.#readings = { seen: seen.value, expiring: expiring.value };
  }
}
