import { randomFillSync } from "node:crypto";
import { expect, test } from "vitest";
import { connect, type Fetch } from "../../../../src/core/client/http/mod.ts";
import type { AuthFunction } from "../../../../src/core/client/mod.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";

const result = { cols: [], rows: [], affected_row_count: 0, last_insert_rowid: null };

/** A client whose function returns `token-1`, `token-2` and so on, of a node that refuses the tokens in `refused`. */
async function client(lifeSeconds: number | null = null) {
  const time = new VirtualTime();
  const state = { asked: 0, fault: null as AuthFunction | null, refused: new Set<number>(), used: [] as number[] };
  const auth: AuthFunction = async () => {
    const id = ++state.asked;
    if (state.fault !== null) return state.fault();
    const claims =
      lifeSeconds === null ? "" : `.${btoa(JSON.stringify({ exp: time.nowMs() / 1_000 + lifeSeconds }))}.x`;
    return `token-${id}${claims}`;
  };
  const fetch: Fetch = async (url, { headers }) => {
    const id = Number(/token-(\d+)/.exec(new Headers(headers).get("authorization") ?? "")?.[1]);
    if (!/\/(?:nodes|v3$)/.test(url)) state.used.push(id);
    if (state.refused.has(id)) return new Response("unauthorized", { status: 401 });
    return Response.json({ result, nodes: [], id: 1 });
  };
  const ports = { clock: time, timers: time, entropy: { fill: randomFillSync }, fetch, WebSocket: undefined };
  const db = await connect(ports, { url: "http://a", auth, withoutClusterKey: true });
  state.used.length = 0;
  return { db, time, state, read: () => db.query("SELECT 1") };
}

test("the client renews a token in the background after half its lifetime, and blocks only near its expiry", async () => {
  const { time, state, read } = await client(300);
  for (const ms of [140_000, 20_000, 1, 280_000]) {
    await time.pass(ms);
    await Promise.all([read(), read()]);
  }
  expect([state.asked, state.used]).toEqual([3, [1, 1, expect.any(Number), expect.any(Number), 2, 2, 3, 3]]);
});

test.for([null, -60])(
  "the client keeps a token whose lifetime in seconds is %s until a 401, and then renews it once",
  async (lifeSeconds) => {
    const { time, state, read } = await client(lifeSeconds);
    await time.pass(3_600_000);
    await read();
    expect(state.asked).toBe(1);
    state.refused.add(1);
    await Promise.all(Array.from({ length: 200 }, read));
    expect(state.asked).toBe(2);
  },
);

test("every kind of client call renews its token once after a 401, and fails after a second 401", async () => {
  const { db, state, read } = await client();
  const status = async () => {
    if ((await db.fetch("/status")).status === 401) throw Object.assign(new Error(), { code: "UNAUTHORIZED" });
  };
  for (const call of [read, () => db.execute("DELETE FROM t"), () => db.import("t", "a\n1\n"), status]) {
    const before = state.asked;
    state.refused.add(before);
    await call();
    state.refused.add(before + 1).add(before + 2);
    await expect(call()).rejects.toMatchObject({ code: "UNAUTHORIZED" });
    expect(state.asked).toBe(before + 2);
  }
});

test("a request with its own Authorization header doesn't call the client's auth function", async () => {
  const { db, state } = await client();
  state.refused.add(9);
  const response = await db.fetch(new Request("http://app/status", { headers: { authorization: "Bearer token-9" } }));
  expect([response.status, state.asked, state.used]).toEqual([401, 1, [9]]);
});

test.for<readonly [string, AuthFunction, string, string]>([
  ["fails", () => Promise.reject(new Error("no provider")), "UNAVAILABLE", "no provider"],
  ["hangs", () => new Promise(() => undefined), "UNAVAILABLE", "no response in time"],
  ["returns no string", () => Object({ access_token: "x" }), "UNAUTHORIZED", "auth must be"],
])(
  "an auth function that %s fails no request while the old token is valid, and is retried later",
  async ([, fault, code, text]) => {
    const { time, state, read } = await client(300);
    state.fault = fault;
    await time.pass(200_000);
    for (let calls = 0; calls < 5; calls++) await read();
    expect(state.asked).toBe(2);
    await time.pass(100_000);
    const errors = Promise.all([read(), read()].map((call) => call.catch((error) => error)));
    await time.pass(10_000);
    expect(await errors).toMatchObject(Array(2).fill({ code, message: expect.stringContaining(text) }));
    state.fault = null;
    await read();
    expect(state.asked).toBe(4);
  },
);

test("an abort signal cancels a call that is waiting for the auth function", async () => {
  const { db, time, state } = await client(1);
  state.fault = () => new Promise(() => undefined);
  await time.pass(2_000);
  const stop = new AbortController();
  const call = db.query("SELECT 1", { signal: stop.signal });
  await time.pass(1);
  stop.abort("own");
  await expect(call).rejects.toBe("own");
  await db.close();
});
