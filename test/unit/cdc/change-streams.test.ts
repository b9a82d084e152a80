import { beforeEach, describe, expect, test } from "vitest";
import { logIndex } from "../../../src/core/base/mod.ts";
import { ChangeStreams } from "../../../src/core/cdc/change-streams.ts";
import { EventStreams } from "../../../src/core/cdc/event-streams.ts";
import type { ChangesCall } from "../../../src/core/service/mod.ts";
import { EventClient } from "./event-client.ts";
import { insert, RecordedChanges, remove, tableOf, update } from "./recorded-changes.ts";
import { VirtualTime } from "./virtual-time.ts";

interface ChangeEvent {
  readonly type: string;
  readonly id: string;
  readonly index: number;
  readonly row?: number;
  readonly more?: boolean;
  readonly reason?: string;
  readonly events: readonly { readonly op: string; readonly table: string; readonly new_row_id: number }[];
}

const history = "3fa94c1e";
const items = tableOf("items", ["name"]);
const notes = tableOf("notes", ["text"]);
const internal = tableOf("sqlite_stat1", ["stat"], { isInternal: true });

let time: VirtualTime;
let rows: RecordedChanges;
let streams: EventStreams;
let changes: ChangeStreams;
/** The leader's reply to a request for change capture. */
let capture: { since: ReturnType<typeof logIndex> } | string;
let renewals: number;
let hasLeader: boolean;
const logged: string[] = [];

function start(streamsMax = 100, lostEntries = { replacements: 0, through: logIndex(0) }): void {
  time = new VirtualTime();
  rows = new RecordedChanges();
  streams = new EventStreams(streamsMax, time);
  capture = { since: logIndex(0) };
  renewals = 0;
  hasLeader = true;
  const settings = {
    current: { capture: null, webhook: null },
    keepCapturing: async () => {
      renewals++;
      return capture;
    },
    saveWebhook: async () => false,
  };
  const node = {
    rowChanges: rows,
    settings,
    history,
    lostEntries,
    get commitIndex() {
      return rows.commitIndex;
    },
    renewMs: 60_000,
    catchUp: async () => hasLeader,
  };
  const log = { log: (_: string, text: string) => logged.push(text) };
  changes = new ChangeStreams(node, { timers: time, log }, streams, 1 << 20);
}

beforeEach(() => start());

/** Opens a stream. Returns the client, or the error message. */
async function open(terms: Partial<ChangesCall> = {}): Promise<EventClient<ChangeEvent> | string> {
  const call: ChangesCall = {
    format: "ndjson",
    lastEventId: null,
    since: null,
    tables: null,
    rowIdsOnly: false,
    exact: false,
    isAllowed: async () => true,
    ...terms,
  };
  const reply = await changes.open(call, { isClosed: () => false, remoteAddress: "", authorization: null });
  if (reply.type === "stream") return new EventClient(reply.body, time);
  return "message" in reply ? reply.message : reply.type;
}

async function follow(terms?: Partial<ChangesCall>): Promise<EventClient<ChangeEvent>> {
  const client = await open(terms);
  if (typeof client === "string") throw new Error(client);
  return client;
}

const since = (index: number): Partial<ChangesCall> => ({ since: logIndex(index) });

describe("a change stream", () => {
  test("a change stream sends its position, and then the row changes of each commit", async () => {
    rows.commit(insert(items, 1, "nut"));
    const client = await follow();
    expect(await client.read()).toEqual([{ type: "position", id: "1-3fa94c1e", index: 1 }]);
    rows.commit(
      "CREATE TABLE x(a)",
      insert(items, 4, "bolt"),
      update(items, 1, ["nut"], ["cap"]),
      remove(notes, 7, null),
    );
    expect(await client.read()).toEqual([
      {
        ...{ type: "commit", id: "2-3fa94c1e", index: 2, commit_timestamp: 1_767_600_000_002 },
        events: [
          { op: "SCHEMA", sql: "CREATE TABLE x(a)" },
          { op: "INSERT", table: "items", new_row_id: 4, after: { id: 4, name: "bolt" } },
          {
            ...{ op: "UPDATE", table: "items", new_row_id: 1, old_row_id: 1 },
            ...{ before: { id: 1, name: "nut" }, after: { id: 1, name: "cap" } },
          },
          { op: "DELETE", table: "notes", old_row_id: 7, before: { id: 7, text: null } },
        ],
      },
    ]);
  });

  test("a change stream can be formatted as server-sent events", async () => {
    const client = await follow({ format: "sse" });
    await client.read();
    rows.commit(insert(items, 1, "nut"));
    await client.read();
    expect(client.text).toBe(
      [
        "retry: 1000\n",
        'event: position\nid: 0-3fa94c1e\ndata: {"index":0}\n',
        `event: commit\nid: 1-3fa94c1e\ndata: {"index":1,"commit_timestamp":1767600000001,"events":[${[
          '{"op":"INSERT","table":"items","new_row_id":1,"after":{"id":1,"name":"nut"}}',
        ]}]}\n`,
        "",
      ].join("\n"),
    );
  });

  test("a change stream resumes from `since`, or from Last-Event-ID if both are given", async () => {
    for (let id = 1; id <= 5; id++) rows.commit(insert(items, id, "x"));
    const indexes = async (terms: Partial<ChangesCall>): Promise<readonly unknown[]> =>
      (await (await follow(terms)).read()).map(({ type, index }) => [type, index]);
    const last = [4, 5].map((index) => ["commit", index]);
    expect(await indexes(since(3))).toEqual([["position", 3], ...last]);
    expect(await indexes({ ...since(1), lastEventId: "3-3fa94c1e" })).toEqual([["position", 3], ...last]);
  });

  test("a change stream filters by table, and advances its position past the skipped commits", async () => {
    const all = await follow();
    const some = await follow({ tables: ["NOTES", "sqlite_stat1"] });
    await all.read();
    await some.read();
    rows.commit(insert(items, 1, "x"), insert(internal, 1, "x"));
    rows.commit(insert(items, 2, "x"));
    const tables = (events: readonly ChangeEvent[]): unknown[] =>
      events.map(({ events }) => events.map(({ table }) => table));
    expect(tables(await all.read())).toEqual([["items"], ["items"]]);
    expect(tables(await some.read())).toEqual([["sqlite_stat1"]]);
    rows.commit(insert(items, 3, "x"));
    expect(await some.read(16_000)).toEqual([{ type: "position", id: "3-3fa94c1e", index: 3 }]);
  });

  test("a filtered change stream delivers the same commits to a client that connects later", async () => {
    const overrides = { ...since(0), tables: ["notes"] };
    rows.commit(insert(items, 1, "x"));
    const first = await follow(overrides);
    await first.read();
    rows.commit(insert(notes, 1, "x"));
    expect(await first.read()).toMatchObject([{ index: 2 }]);
    expect(await (await follow(overrides)).read()).toMatchObject([{ type: "position" }, { index: 2 }]);
  });

  test("a change stream with `exact` preserves the SQLite types of values", async () => {
    const values = tableOf("v", ["a", "b", "c", "d", "e"]);
    const change = insert(
      values,
      2n ** 60n,
      { real: 7 },
      { real: 1e300 },
      { real: -Infinity },
      Uint8Array.of(1, 2, 3),
      "<é\u2028>",
    );
    const [plain, exact] = [await follow({ format: "sse" }), await follow({ format: "sse", exact: true })];
    await plain.read();
    await exact.read();
    rows.commit(change);
    await plain.read();
    expect(plain.text).toContain(
      '"new_row_id":1152921504606846976,"after":{"a":7,"b":1e+300,"c":"-Infinity","d":"AQID","e":"\\u003cé\\u2028\\u003e","id":1152921504606846976}',
    );
    await exact.read();
    expect(exact.text).toContain(
      '"new_row_id":{"integer":"1152921504606846976"},"after":{"a":7.0,"b":1e+300,"c":{"real":"-Infinity"},"d":{"blob":"AQID"},',
    );
  });

  test("a change stream with `rowIdsOnly` sends only row IDs and primary keys", async () => {
    const keyed = tableOf("k", ["more"], { hasRowIds: false });
    const client = await follow({ rowIdsOnly: true });
    await client.read();
    rows.commit(insert(items, 1, "x"), update(keyed, 5, ["x"], ["y"]));
    expect((await client.read())[0]?.events).toEqual([
      { op: "INSERT", table: "items", new_row_id: 1 },
      { op: "UPDATE", table: "k", before: { id: 5 }, after: { id: 5 } },
    ]);
  });
});

describe("a large commit", () => {
  const many = Array.from({ length: 2_500 }, (_, id) => insert(id < 2_100 ? items : notes, id, "x"));

  test.each([1_000_000, 700])(
    "a change stream splits a large commit into parts that a client can resume from (stored in chunks of %i rows)",
    async (pieceRows) => {
      rows.pieceRows = pieceRows;
      rows.commit();
      const client = await follow();
      await client.read();
      rows.commit(...many);
      const parts = await client.read();
      expect(parts.flatMap(({ events }) => events)).toHaveLength(2_500);
      expect(parts.map(({ more }) => more)).toEqual([...parts.slice(1).map(() => true), undefined]);
      expect(parts.at(-1)?.id).toBe("2-3fa94c1e");
      for (const [nth, { id }] of parts.entries()) {
        const again = await (await follow({ lastEventId: id })).read();
        expect(again.slice(1).flatMap(({ events }) => events)).toEqual(
          parts.slice(nth + 1).flatMap(({ events }) => events),
        );
      }
    },
  );

  test("a filtered large commit ends with an empty part if none of its remaining rows match", async () => {
    const client = await follow({ tables: ["items"] });
    await client.read();
    rows.commit(...many);
    expect((await client.read()).map(({ events, row, more }) => [events.length, row, more])).toEqual([
      [1000, 0, true],
      [1000, 1000, true],
      [100, 2000, undefined],
    ]);
    rows.pieceRows = 1_000;
    rows.commit(...many.toReversed());
    rows.commit(...Array.from({ length: 2_000 }, (_, id) => insert(id < 10 ? items : notes, id, "x")));
    expect((await client.read()).map(({ events, row, more }) => [events.length, row, more])).toEqual([
      [600, 0, true],
      [1000, 1000, true],
      [500, 2000, undefined],
      [10, 0, true],
      [0, 1000, undefined],
    ]);
  });
});

describe("change stream resets", () => {
  const resets = async (client: EventClient<ChangeEvent>): Promise<unknown[]> =>
    (await client.read()).map(({ type, index, reason }) => [type, index, reason].filter((part) => part !== undefined));

  test("a change stream sends a reset after a database is loaded", async () => {
    const client = await follow();
    await client.read();
    rows.load();
    rows.commit(insert(items, 1, "x"));
    expect(await resets(client)).toEqual([
      ["reset", 1, "load"],
      ["commit", 2],
    ]);
  });

  test("a change stream sends a reset if the requested changes are no longer retained", async () => {
    for (let id = 1; id <= 5; id++) rows.commit(insert(items, id, "x"));
    rows.start = 3;
    const client = await follow(since(1));
    const events = await client.read();
    expect(events).toEqual([
      { type: "position", id: "1-3fa94c1e", index: 1 },
      { type: "reset", id: "5-3fa94c1e", index: 5, reason: "gap", oldest: 4 },
    ]);
    rows.commit(insert(items, 6, "x"));
    expect(await resets(client)).toEqual([["commit", 6]]);
  });

  test("a change stream sends a reset if Last-Event-ID is malformed or from another cluster", async () => {
    rows.commit(insert(items, 1, "x"));
    for (const lastEventId of ["1-00000000", "1-9f3ac1d07b22e415", "x"])
      expect(await resets(await follow({ lastEventId }))).toEqual([
        ["reset", 1, "cluster"],
        ["position", 1],
      ]);
  });

  test("after the node has replaced its data, an ID that may be from the lost entries gets one reset", async () => {
    start(100, { replacements: 2, through: logIndex(2) });
    const begin = async (lastEventId: string) => (await (await follow({ lastEventId })).read())[0];
    rows.commit(insert(items, 1, "nut"));
    for (const id of [`1-${history}`, `1-${history}.1`, `2.7-${history}`])
      expect(await begin(id)).toMatchObject({ type: "reset", reason: "cluster", id: `1-${history}.2` });
    expect(await begin(`1-${history}.2`)).toMatchObject({ type: "position", index: 1 });
    for (const id of [2, 3]) rows.commit(insert(items, id, "nut"));
    expect(await begin(`3-${history}`)).toEqual({ type: "position", id: `3-${history}`, index: 3 });
  });

  test("a change stream resumes with an ID from a node that has replaced its data", async () => {
    rows.commit(insert(items, 1, "nut"));
    const client = await follow({ lastEventId: `1-${history}.1` });
    expect(await client.read()).toEqual([{ type: "position", id: `1-${history}`, index: 1 }]);
  });

  test("a change stream sends a reset for a position ahead of the cluster, but waits if only this node lags", async () => {
    rows.commit(insert(items, 1, "x"));
    hasLeader = false;
    const [early, wrong] = [await follow(since(2)), await follow(since(900))];
    expect(await early.read(20_000)).toEqual([]);
    rows.commit(insert(items, 2, "x"));
    rows.commit(insert(items, 3, "x"));
    expect(await resets(early)).toEqual([
      ["position", 2],
      ["commit", 3],
    ]);
    expect(await wrong.read(20_000)).toEqual([]);
    hasLeader = true;
    await time.pass(1_000);
    expect(await resets(wrong)).toEqual([
      ["reset", 3, "gap"],
      ["position", 3],
    ]);
  });
});

describe("change stream clients", () => {
  test("change streams with the same options share their reads of the log", async () => {
    const clients = await Promise.all(Array.from({ length: 50 }, () => follow()));
    for (const client of clients) await client.read();
    const { reads } = rows;
    rows.commit(insert(items, 1, "x"));
    for (const client of clients) expect(await client.read()).toHaveLength(1);
    expect(rows.reads - reads).toBeLessThan(5);
  });

  test("a slow change stream client buffers only one batch, and misses no commit", async () => {
    const slow = await follow();
    await slow.readOnce();
    for (let id = 1; id <= 500; id++) rows.commit(insert(items, id, "x".repeat(5_000)));
    const first = await slow.readOnce();
    expect(first.length).toBeLessThan(100);
    await time.pass(10_000);
    expect(rows.reads).toBe(first.length);
    const events = [...first];
    for (let more = first; more.length > 0; events.push(...more)) more = await slow.read();
    expect(events.map(({ index }) => index)).toEqual(Array.from({ length: 500 }, (_, nth) => nth + 1));
  });

  test("a change stream keeps change capture enabled by periodic renewals until its client disconnects", async () => {
    const client = await follow();
    await client.read(600_000);
    expect(renewals).toBe(11);
    await client.leave();
    await time.pass(600_000);
    expect(renewals).toBe(11);
    expect(rows.isFollowed).toBe(false);
  });

  test("cached change events are released when the last client disconnects", async () => {
    rows.commit(insert(items, 1, "x"));
    const client = await follow(since(0));
    await client.read();
    await client.leave();
    const { reads } = rows;
    await (await follow(since(0))).read();
    expect(rows.reads).toBe(2 * reads);
  });

  test("a change stream yields to the event loop while it skips large commits that its filter excludes", async () => {
    for (let id = 1; id <= 8; id++) rows.commit(insert(items, id, "x".repeat(500_000)));
    const pauses: number[] = [];
    const { soon } = time;
    time.soon = (run) => {
      pauses.push(rows.reads);
      soon(run);
    };
    await (await follow({ ...since(0), tables: ["notes"] })).read();
    expect(pauses).toEqual([3, 6]);
  });

  test("a change stream ends when its client loses permission, even while events keep flowing", async () => {
    let isAllowed = true;
    const client = await follow({ isAllowed: async () => isAllowed });
    await client.read();
    isAllowed = false;
    const events: ChangeEvent[] = [];
    for (let second = 0; second < 20; second++) {
      rows.commit(insert(items, second, "x"));
      events.push(...(await client.read(1_000)));
    }
    expect(events.at(-1)).toEqual({ type: "end", reason: "denied" });
    expect(events.length).toBeLessThan(17);
  });

  test("a new change stream receives a commit made while a disconnected client's read was still pending", async () => {
    const gate = Promise.withResolvers<void>();
    const read = rows.read.bind(rows);
    rows.read = async (place) => {
      const found = await read(place);
      await gate.promise;
      return found;
    };
    const first = await follow();
    await first.read();
    await first.leave();
    rows.commit(insert(items, 1, "x"));
    const second = await follow(since(0));
    await second.read();
    gate.resolve();
    expect(await second.read()).toMatchObject([{ type: "commit", index: 1 }]);
  });

  test("a change stream never sends a position beyond the changes that it has yet to deliver", async () => {
    const permission = Promise.withResolvers<boolean>();
    const client = await follow({ isAllowed: () => permission.promise });
    await client.read(15_000);
    const { soon } = time;
    time.soon = (run) => {
      permission.resolve(true);
      soon(run);
    };
    rows.commit(insert(items, 1, "x".repeat(300_000)));
    expect((await client.read()).map(({ type }) => type)).toEqual(["commit"]);
  });

  test("a change stream that can't open reports the reason, as an end event for SSE clients", async () => {
    capture = "node n3 runs an older version";
    expect(await open()).toBe("node n3 runs an older version");
    const browser = await follow({ format: "sse" });
    await browser.read();
    expect(browser.text).toContain(
      'event: end\ndata: {"reason":"unavailable","message":"node n3 runs an older version"}',
    );
    start(1);
    await follow();
    expect(await open()).toBe("too many streams");
    streams.stop();
    expect(await open()).toBe("the node is stopping");
  });

  test("change streams of one named database take at most half of the stream slots", async () => {
    start(4);
    const answers = [];
    for (const database of ["a", "a", "a", "b"]) answers.push(await open({ database }));
    expect(answers.map((answer) => typeof answer === "string")).toEqual([false, false, true, false]);
  });

  test("a change stream ends with the error if the changes can't be read", async () => {
    const client = await follow();
    await client.read();
    rows.fault = new Error("disk I/O error");
    rows.commit(insert(items, 1, "x"));
    expect(await client.read()).toEqual([{ type: "end", reason: "unavailable", message: "disk I/O error" }]);
    expect(logged).toEqual(["a stream has ended: disk I/O error"]);
    expect(client.isEnded).toBe(true);
  });
});
