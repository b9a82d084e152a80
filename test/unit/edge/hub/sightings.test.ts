import { expect, test } from "vitest";
import { Sightings } from "../../../../src/core/edge/hub/sightings.ts";
import type { Sighting } from "../../../../src/core/sql/request/mod.ts";
import { Loopback } from "../../peers/transport/loopback.ts";

const minuteMs = 60_000;

function hub() {
  const time = new Loopback();
  const pendingOf = new Map<string, number | null>();
  const sightingOf = (name: string): Sighting => ({
    name,
    hash: name,
    atMs: time.nowMs,
    pending: pendingOf.get(name) ?? null,
    rejected: 0,
  });
  const cluster = { isUp: true, batches: [] as string[] };
  const sightings = new Sightings({
    clock: time.clock,
    timers: time.timers,
    connected: () => [...pendingOf.keys()].map(sightingOf),
    async save(batch) {
      if (cluster.isUp) cluster.batches.push(batch.map(({ name, pending }) => `${name}=${pending}`).join());
      return cluster.isUp;
    },
  });
  const connect = (name: string, pending: number | null): void => {
    pendingOf.set(name, pending);
    sightings.arrived();
  };
  const leave = (name: string): void => {
    const last = sightingOf(name);
    pendingOf.delete(name);
    sightings.left(last);
  };
  return { time, cluster, connect, leave };
}

test("guests that stay cost one batch an hour, and none once they have left", async () => {
  const { time, cluster, connect, leave } = hub();
  connect("a", 0);
  connect("b", 3);
  await time.run(61 * minuteMs);
  leave("a");
  leave("b");
  await time.run(180 * minuteMs);
  expect(cluster.batches).toEqual(["a=0,b=3", "a=0,b=3", "a=0,b=3"]);
});

test("a guest that connects every few seconds causes one batch a minute, after a burst", async () => {
  const { time, cluster, connect, leave } = hub();
  for (let pending = 1; pending <= 150; pending++) {
    connect("a", pending);
    await time.run(2_000);
    leave("a");
    await time.run(2_000);
  }
  await time.run(minuteMs);
  expect(cluster.batches.length).toBeLessThanOrEqual(32);
  expect(cluster.batches.at(-1)).toBe("a=150");
});

test("a departure and its backlog outlast an outage, and a connection without a report", async () => {
  const { time, cluster, connect, leave } = hub();
  cluster.isUp = false;
  for (const pending of [7, null]) {
    connect("a", pending);
    leave("a");
    await time.run(2 * minuteMs);
  }
  cluster.isUp = true;
  await time.run(2 * minuteMs);
  expect(cluster.batches).toEqual(["a=7"]);
});
