import { beforeEach, describe, expect, test } from "vitest";
import { failed, type LogIndex, logIndex, type Term, term } from "../../../src/core/base/mod.ts";
import { Webhook } from "../../../src/core/cdc/webhook.ts";
import { parseWebhookPlan } from "../../../src/core/cdc/webhook-plan.ts";
import { HttpClientError, type HttpClientRequest, type HttpClientResponse } from "../../../src/core/ports/mod.ts";
import type { ClusterSettings, WebhookPosition } from "../../../src/core/service/mod.ts";
import { insert, RecordedChanges, tableOf } from "./recorded-changes.ts";
import { VirtualTime } from "./virtual-time.ts";

interface Received {
  readonly payload: readonly {
    readonly index: number;
    readonly row?: number;
    readonly more?: boolean;
    readonly events: readonly unknown[];
    readonly reset?: readonly unknown[];
  }[];
}

const items = tableOf("items", ["name"]);
const notes = tableOf("notes", ["text"]);

/** A receiver's behaviour: a status, or no response at all. */
type Answer = number | "never";

/** A cluster with one webhook. Nodes are `Webhook`s that share its changes and settings. */
class Cluster {
  readonly time = new VirtualTime();
  readonly rows = new RecordedChanges();
  readonly received: Received[] = [];
  readonly logged: string[] = [];
  readonly counters = {
    ...{ batcher_events_write: 0, batcher_writes: 0, dropped_failed_to_send: 0, num_bytes_tx: 0 },
    ...{ num_events_tx_failed: 0, num_events_tx_ok: 0, retries: 0 },
  };
  answer: (request: Received) => Answer = () => 200;
  settings: ClusterSettings = { capture: { since: logIndex(0) }, webhook: null };
  saves = 0;
  hasData = false;
  era = 0;
  leadingTerm: Term | null = term(1);
  #leaderChanged = new Set<() => void>();

  start(config = "http://hooks.local/"): Webhook {
    const plan = parseWebhookPlan(config, { read: () => failed(""), basicHeader: () => "", ignored: () => {} });
    if (!plan.ok) throw new Error(plan.error);
    const cluster = this;
    const node = {
      id: "n1",
      rowChanges: this.rows,
      settings: {
        get current() {
          return cluster.settings;
        },
        keepCapturing: async () => this.settings.capture ?? "n3 has an older version",
        saveWebhook: (position: WebhookPosition | null, term: Term) => this.#save(position, term),
      },
      get commitIndex(): LogIndex {
        return cluster.rows.commitIndex;
      },
      get leadingTerm(): Term | null {
        return cluster.leadingTerm;
      },
      hasData: this.hasData,
      era: this.era,
      renewMs: 60_000,
      confirmLeadership: async () => true,
      onLeaderChange: (changed: () => void) => {
        this.#leaderChanged.add(changed);
        return () => this.#leaderChanged.delete(changed);
      },
    };
    const ports = {
      clock: this.time,
      timers: this.time,
      httpClient: { request: (request: HttpClientRequest, signal: AbortSignal) => this.#request(request, signal) },
      log: { log: (_: string, text: string) => this.logged.push(text) },
      sendOut: async (text: string) => this.received.push(JSON.parse(text)) > 0,
    };
    const webhook = new Webhook(plan.value, node, ports, this.counters);
    webhook.start();
    return webhook;
  }

  /** Makes this node the leader of a term, or a follower. */
  elect(number: number | null): void {
    this.leadingTerm = number === null ? null : term(number);
    for (const changed of this.#leaderChanged) changed();
  }

  async #save(webhook: WebhookPosition | null, term: Term): Promise<boolean> {
    if (term !== this.leadingTerm) return false;
    this.saves++;
    this.settings = { ...this.settings, webhook };
    this.rows.commit();
    return true;
  }

  async #request({ body, sent }: HttpClientRequest, signal: AbortSignal): Promise<HttpClientResponse> {
    const request: Received = JSON.parse(
      new TextDecoder().decode(body instanceof Uint8Array ? body : new Uint8Array()),
    );
    sent?.(body instanceof Uint8Array ? body.length : 0);
    this.received.push(request);
    const status = this.answer(request);
    if (status === "never") {
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
      throw new HttpClientError("timeout", "no response in time");
    }
    return { status, statusText: "", headers: new Map(), body: new Response("").body ?? new ReadableStream() };
  }

  get resets(): readonly unknown[] {
    return this.received.flatMap(({ payload }) => payload.flatMap(({ reset = [] }) => reset));
  }

  get indexes(): readonly unknown[] {
    return this.received.map(({ payload }) => payload.map(({ index }) => index));
  }
}

let cluster: Cluster;
beforeEach(() => {
  cluster = new Cluster();
});
const pass = (ms: number): Promise<void> => cluster.time.pass(ms);

describe("the webhook", () => {
  test.for([
    ["is sent again after 6 s", 0, 2],
    ["is not dropped while a slow link may still be carrying it", 1, 1],
  ] as const)("a large batch without a response %s", async ([, attemptsMax, requests]) => {
    cluster.start(JSON.stringify({ endpoint: "http://hooks.local/", transmit_max_retries: attemptsMax }));
    cluster.answer = () => "never";
    await pass(0);
    cluster.rows.commit(insert(notes, 1, "x".repeat(500_000)));
    for (const ms of [6500, 20_000]) {
      await pass(ms);
      expect([cluster.received.length, cluster.counters.dropped_failed_to_send]).toEqual([requests, 0]);
    }
  });

  test("the webhook batches the changes of several commits in rqlite's format", async () => {
    const webhook = cluster.start(`{"endpoint": "http://hooks.local/", "service_id": "eu"}`);
    await pass(0);
    cluster.rows.commit("CREATE TABLE items(id, name)", insert(items, 1, "nut"));
    cluster.rows.commit("VACUUM");
    cluster.rows.commit(insert(items, 2, { real: Number.POSITIVE_INFINITY }));
    await pass(300);
    const event = { op: "INSERT", table: "items" };
    expect(cluster.received).toEqual([
      {
        ...{ service_id: "eu", node_id: "n1" },
        payload: [
          {
            ...{ index: 1, commit_timestamp: 1_767_600_000_001 },
            events: [{ ...event, new_row_id: 1, after: { id: 1, name: "nut" } }],
          },
          {
            ...{ index: 3, commit_timestamp: 1_767_600_000_003 },
            events: [{ ...event, new_row_id: 2, after: { id: 2, name: "Infinity" } }],
          },
        ],
      },
    ]);
    expect(webhook.status).toEqual({
      ...{ fifo: { has_next: false, length: 0 }, highwater_mark: 3, is_leader: true, node_id: "n1" },
      ...{ service_id: "eu", sink: "http://hooks.local" },
    });
    expect(cluster.counters).toMatchObject({ batcher_writes: 1, num_events_tx_ok: 2, retries: 0 });
  });

  test("the webhook sends a full batch immediately, with only the tables that match its filter", async () => {
    cluster.start(`{"endpoint": "stdout", "max_batch_size": 2, "max_batch_delay": "1h", "table_filter": "item"}`);
    for (let id = 1; id <= 10; id++) cluster.rows.commit(insert(id % 2 === 0 ? items : notes, id, "x"));
    await pass(2_000);
    expect(cluster.indexes).toEqual([
      [2, 4],
      [6, 8],
    ]);
    expect(cluster.settings.webhook?.through).toBe(9);
  });

  test("the webhook splits a large commit into several payload items", async () => {
    cluster.start();
    cluster.rows.commit(...Array.from({ length: 250 }, (_, id) => insert(items, id, "x".repeat(10_000))));
    await pass(5_000);
    const parts = cluster.received.flatMap(({ payload }) => payload);
    expect(parts.map(({ index, row, more }) => [index, row, more])).toEqual([
      [1, 0, true],
      [1, 105, true],
      [1, 210, undefined],
    ]);
    expect(parts.flatMap(({ events }) => events)).toHaveLength(250);
  });

  test("the webhook saves its position after new changes, but not after its own log entries", async () => {
    cluster.start();
    await pass(5_000);
    expect([cluster.saves, cluster.settings.webhook?.through]).toEqual([1, 0]);
    cluster.rows.commit(insert(items, 1, "x"));
    await pass(10_000);
    expect([cluster.saves, cluster.settings.webhook?.through]).toEqual([2, cluster.rows.commitIndex - 1]);
  });
});

describe("the webhook's resets", () => {
  const dropped = (table: string) => ({ reason: "dropped", table, at: 0 });

  test.for([
    ["DROP TABLE items", [dropped("items")]],
    ['/* a */ drop table if exists main."it""ems"', [dropped('it"ems')]],
    ["ALTER TABLE main.[items] RENAME TO 'to'", [dropped("items"), { reason: "created", table: "to", at: 0 }]],
    ["ALTER TABLE items RENAME name TO title", [{ reason: "altered", table: "items", at: 0 }]],
    ["ALTER TABLE items DROP COLUMN name", [{ reason: "altered", table: "items", at: 0 }]],
    ["DROP TABLE sqlite_stat1", []],
    ["DROP TABLE _quolite_import_1", []],
    ["DROP INDEX items", []],
    ["CREATE TABLE items(a)", []],
  ] as const)("%s", async ([sql, resets]) => {
    cluster.start();
    cluster.rows.commit(sql);
    await pass(500);
    expect(cluster.resets).toEqual(resets);
    expect(cluster.received).toHaveLength(Math.min(1, resets.length));
  });

  test("a reset keeps its place among the events of one item, and obeys the filter", async () => {
    cluster.start(`{"endpoint": "stdout", "table_filter": "^items$"}`);
    cluster.rows.commit(insert(items, 1, "x"), "DROP TABLE notes", "DROP TABLE items", insert(items, 2, "x"));
    await pass(500);
    expect([cluster.indexes, cluster.resets]).toEqual([[[1]], [{ ...dropped("items"), at: 1 }]]);
  });

  const savedBeforeRecovery = { capture: { since: logIndex(0) }, webhook: { through: logIndex(0), timeMs: 0 } };

  test.for([
    ["a load", () => cluster.rows.load(), "load"],
    ["data that precedes the first delivery", () => Object.assign(cluster, { hasData: true }), "cluster"],
    ["a recovery", () => Object.assign(cluster, { settings: savedBeforeRecovery, era: 7 }), "cluster"],
  ] as const)("the next leader repeats the unacknowledged reset for %s", async ([, prepare, reason]) => {
    prepare();
    cluster.answer = () => 500;
    cluster.start();
    await pass(3_000);
    cluster.elect(null);
    await pass(1_000);
    cluster.received.length = 0;
    cluster.answer = () => 200;
    for (const number of [2, 3]) {
      cluster.elect(number);
      await pass(3_000);
    }
    expect(cluster.resets).toEqual([{ reason, at: 0 }]);
  });
});
