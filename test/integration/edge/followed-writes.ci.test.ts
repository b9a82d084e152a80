/** A program follows its writes through a guest's outbox, over HTTP and in the library. */
import { expect, test, vi } from "vitest";
import { EmbeddedFleet, freeAddress, reports, rowsOf } from "../../support/embedded-fleet.ts";
import { askOutbox, flushOutbox, outboxJson } from "../../support/outbox.ts";

vi.setConfig({ testTimeout: 60_000 });

async function offlineGuest() {
  const { fleet, hub } = await EmbeddedFleet.start();
  const httpAddr = await freeAddress();
  const guest = Object.assign(await fleet.guest("till", { httpAddr }), { url: `http://${httpAddr}` });
  await hub.close();
  await reports(guest, "no connection");
  return { fleet, guest };
}

test("over HTTP, a write is added once for its key, watched, and resent with other statements", async () => {
  const { fleet, guest } = await offlineGuest();
  const add = (body: string, key = "sale-1") =>
    fetch(`${guest.url}/outbox`, { method: "POST", body, headers: { "Idempotency-Key": key } });
  const stream = await fetch(`${guest.url}/outbox/writes?state=rejected`, {
    headers: { Accept: "application/x-ndjson" },
  });
  const wrong = '["INSERT INTO missing VALUES(1)"]';
  const { id } = (await (await add(wrong)).json()) as { id: string };
  const again = await add(wrong);
  expect([await again.json(), again.headers.get("Idempotency-Replayed")]).toMatchObject([{ id }, "true"]);
  expect([(await add('["SELECT 1"]')).status, (await add(wrong, "k".repeat(256))).status]).toEqual([422, 400]);
  expect(await askOutbox(guest, "POST /outbox?key=sale-1", ["SELECT 1"])).toMatchObject({ status: 400 });
  expect((await outboxJson(guest, "GET /outbox/writes")).writes).toEqual([
    {
      id,
      state: "pending",
      key: "sale-1",
      added_at: expect.stringMatching(/Z$/),
      error: null,
      code: null,
      body: wrong,
    },
  ]);
  const hub = await fleet.hub("hub");
  let events = "";
  for await (const text of stream.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    events += text;
    if (events.includes("no such table") && events.endsWith("\n")) break;
  }
  expect(JSON.parse(events.trim().split("\n").at(-1) ?? "")).toMatchObject({ type: "outbox", writes: [{ id }] });
  for (const request of ["POST /outbox/rejected", `POST /outbox/rejected/${id}`])
    expect(await askOutbox(guest, request, ["COMMIT"])).toMatchObject({ status: 400 });
  expect(await askOutbox(guest, "GET /outbox/writes?state=applied")).toMatchObject({ status: 400 });
  await outboxJson(guest, `POST /outbox/rejected/${id}`, ["INSERT INTO t VALUES('mended')"]);
  await flushOutbox(guest);
  expect(await (await add(wrong)).json()).toMatchObject({ id });
  expect(await flushOutbox(guest)).toMatchObject({ pending: 0, rejected_count: 0 });
  expect(await rowsOf(hub)).toBe("old mended");
});

test("the library takes queries in the shapes of ORMs, and an image drops what its original has resent", async () => {
  const { fleet, guest } = await offlineGuest();
  const sql = "INSERT INTO late VALUES(?)";
  const queries = [
    { toSQL: () => ({ sql, params: [1] }) },
    { getQuery: () => ({ sql, params: [new Date(2)] }) },
    { compile: () => ({ sql, parameters: [3] }) },
    { sql, parameters: [4] },
  ];
  const { id } = await guest.outbox.add(queries, { key: "sale-1" });
  for (const options of [{ idempotencyKey: "a" }, { key: "" }, "a"])
    await expect(guest.outbox.add(queries, options as never)).rejects.toMatchObject({ code: "ARGS_INVALID" });
  await expect(guest.outbox.add([{ queryChunks: [] } as never])).rejects.toThrow("Drizzle's sql template");
  await expect(guest.outbox.add([Promise.resolve() as never])).rejects.toThrow("found a promise");
  expect(await Array.fromAsync(guest.outbox.list())).toMatchObject([{ id, key: "sale-1", state: "pending" }]);
  const snapshots = Array.fromAsync(guest.outbox.watch({ state: "pending" }));
  const hub = await fleet.hub("hub");
  await guest.outbox.flush();
  await guest.close();
  expect((await snapshots)[0]).toMatchObject({ pending: 1, writes: [{ id }], hasMore: false });

  fleet.copy("till", "image");
  await hub.exec("CREATE TABLE late(at)");
  const hubToken = await fleet.token(hub, "later");
  const original = await fleet.guest("till", { hubToken });
  await original.outbox.resendRejected(id);
  await original.outbox.flush();
  const image = await fleet.guest("image");
  for await (const { rejectedCount } of image.outbox.watch()) if (rejectedCount === 0) break;
  expect(await image.outbox.add(queries, { key: "sale-1" })).toMatchObject({ id });
  await image.outbox.flush();
  expect(await hub.query("SELECT group_concat(at) AS ats FROM late")).toEqual([{ ats: "1,2,3,4" }]);
});
