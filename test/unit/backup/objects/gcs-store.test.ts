import { expect, test } from "vitest";
import { Crc32c } from "../../../../src/core/backup/objects/crc32c.ts";
import {
  GcsStore,
  GoogleCredentials,
  type ObjectBody,
  parseServiceAccount,
} from "../../../../src/core/backup/objects/mod.ts";
import { entropy } from "../../../../src/runtime/shared/mod.ts";
import { type Answer, StoreHarness } from "./store-harness.ts";

const never = new AbortController().signal;
const addresses = { tokens: "http://tokens", metadata: "http://metadata" };
const token = { body: JSON.stringify({ access_token: "T", expires_in: 3600 }) };
const partBytes = 8 * 1024 * 1024;

const json = (value: object): Answer => ({ body: JSON.stringify(value) });
const stored = (sizeBytes: number, more = {}): Answer =>
  json({ name: "k", size: String(sizeBytes), generation: "7", ...more });
const session = { headers: { location: "http://gcs/session" } };
const firstPart = { status: 308, headers: { range: `bytes=0-${partBytes - 1}` } };
const digits = new TextEncoder().encode("123456789");
/** 0xe3069283, the published check value of CRC-32C for these digits. */
const digitsCrc32c = "4waSgw==";

function storeWith(answers: readonly Answer[], kmsKeyName = "") {
  const harness = new StoreHarness([token, ...answers]);
  const credentials = new GoogleCredentials(harness.ports, null, addresses);
  const options = { bucket: "b", endpoint: "http://gcs", credentials, kmsKeyName };
  return { harness, store: new GcsStore({ ...harness.ports, entropy }, options) };
}

async function keysIn(store: GcsStore, prefix: string): Promise<readonly string[]> {
  const keys: string[] = [];
  for await (const { key } of store.list(prefix, null, never)) keys.push(key);
  return keys;
}

const big = (): ReadableStream<Uint8Array> =>
  new ReadableStream({
    start(controller) {
      controller.enqueue(new Uint8Array(partBytes + 10));
      controller.close();
    },
  });

test("the GCS store uses the token of the instance's service account, and renews it after a 401", async () => {
  const { harness, store } = storeWith([{ status: 401 }, token, { status: 204 }]);
  await store.remove(["a/b"], never);
  const account = "http://metadata/computeMetadata/v1/instance/service-accounts/default/token";
  expect(harness.asked.map(({ line }) => line)).toEqual([
    `GET ${account}`,
    "DELETE http://gcs/storage/v1/b/b/o/a%2Fb",
    `GET ${account}`,
    "DELETE http://gcs/storage/v1/b/b/o/a%2Fb",
  ]);
  expect(harness.asked[0]?.headers).toEqual({ "metadata-flavor": "Google" });
  expect(harness.asked[1]?.headers.authorization).toBe("Bearer T");
});

test("an interrupted GCS upload resumes from the offset that the server reports", async () => {
  const { harness, store } = storeWith([
    session,
    { fault: "reset" },
    { status: 308, headers: { range: "bytes=0-262143" } },
    firstPart,
    { fault: "timeout" },
    stored(partBytes + 10),
  ]);
  expect(await store.put("k", big(), {}, never)).toBe("stored");
  expect(harness.asked.slice(2).map(({ headers }) => headers["content-range"])).toEqual([
    `bytes 0-${partBytes - 1}/*`,
    "bytes */*",
    `bytes 262144-${partBytes - 1}/*`,
    `bytes ${partBytes}-${partBytes + 9}/${partBytes + 10}`,
    `bytes */${partBytes + 10}`,
  ]);
});

test("the GCS store writes an object's timestamp to its metadata, and reads it back from there", async () => {
  const described = { name: "k", size: "1", updated: "2026-01-05T10:30:00Z" };
  const metadata = { "litestream-timestamp": "2026-01-01T00:00:00.123Z" };
  const { harness, store } = storeWith([stored(1), json({ ...described, metadata })]);
  const timeMs = Date.UTC(2026, 0, 1) + 123;
  await store.put("k", new Uint8Array(1), { timeMs }, never);
  expect(harness.asked[1]?.body).toContain(`"metadata":${JSON.stringify(metadata)}`);
  expect((await store.head("k", never))?.modifiedMs).toBe(timeMs);
});

test("an empty or malformed Google service account key file is rejected", () => {
  expect(parseServiceAccount("{}")).toMatchObject({ ok: false });
  expect(parseServiceAccount("{")).toMatchObject({ ok: false });
});

test("the GCS store reads the server's clock from a response, even for a missing object", async () => {
  const date = new Date(Date.UTC(2030, 0, 1));
  const { harness, store } = storeWith([{ status: 404, headers: { date: date.toUTCString() } }]);
  await store.head("k", never);
  expect(store.clockAheadMs).toBe(date.getTime() - harness.ports.clock.nowMs());
});

test("each GCS upload has a boundary of its own, so that no content can end it", async () => {
  const { harness, store } = storeWith([stored(9), stored(9)]);
  await store.put("k", digits, {}, never);
  await store.put("k", digits, {}, never);
  const [, first, second] = harness.asked.map(({ headers }) => headers["content-type"]);
  expect(first).toMatch(/boundary=\w{48}$/);
  expect(second).not.toBe(first);
});

test("GCS uploads of both kinds name the KMS key, and carry the checksum of the whole object", async () => {
  const { harness, store } = storeWith([stored(9), session, firstPart, stored(partBytes + 10)], "projects/p");
  await store.put("k", digits, {}, never);
  await store.put("k", big(), {}, never);
  const [, whole, begun, ...parts] = harness.asked;
  for (const request of [whole, begun]) expect(request?.line).toContain("kmsKeyName=projects%2Fp");
  expect(whole?.body).toContain(`"crc32c":"${digitsCrc32c}"`);
  const checksum = new Crc32c().add(new Uint8Array(partBytes + 10)).text;
  expect(parts.map(({ headers }) => headers["x-goog-hash"])).toEqual([undefined, `crc32c=${checksum}`]);
});

test.each<[string, ObjectBody, readonly Answer[], string]>([
  ["is short", digits, [stored(4)], "the store has 4 bytes instead of the 9 bytes sent"],
  ["has other bytes", digits, [stored(9, { crc32c: "AAAAAA==" })], "its checksum in the store differs"],
  ["lacks its last part", big(), [session, firstPart, stored(partBytes)], `the store has ${partBytes} bytes`],
  ["was completed after its first part", big(), [session, stored(partBytes)], `of the ${partBytes + 10} bytes sent`],
])("a GCS object that %s fails the upload, and is removed", async (_, body, answers, message) => {
  const { harness, store } = storeWith([...answers, { status: 204 }]);
  await expect(store.put("k", body, {}, never)).rejects.toThrow(message);
  expect(harness.asked.at(-1)?.line).toBe("DELETE http://gcs/storage/v1/b/b/o/k?ifGenerationMatch=7");
});

test.each([
  "",
  "<html>Please sign in</html>",
  "{}",
  "[]",
  '{"message":"sign in"}',
  '{"items":[{}]}',
  '{"kind":"storage#obj',
])("the response %j passes for no listing, object or upload of GCS", async (body) => {
  const { store } = storeWith(Array.from({ length: 5 }, () => ({ body })));
  const calls = [
    () => keysIn(store, ""),
    () => store.hasDir("d", never),
    () => store.head("k", never),
    () => store.put("k", digits, {}, never),
    () => store.put("k", big(), {}, never),
  ];
  for (const call of calls) await expect(call()).rejects.toThrow("found other data: check the endpoint");
});

test("an empty page with a continuation ends neither a GCS listing nor the search for a directory", async () => {
  const none = { kind: "storage#objects" };
  const [empty, last] = [json({ ...none, nextPageToken: "N" }), json({ items: [{ name: "d/a", size: "1" }] })];
  const { store } = storeWith([empty, last, empty, last, empty, json(none), empty, empty]);
  expect(await keysIn(store, "d/")).toEqual(["d/a"]);
  expect([await store.hasDir("d", never), await store.hasDir("d", never)]).toEqual([true, false]);
  await expect(store.hasDir("d", never)).rejects.toThrow("the store repeats a page");
});

test("the GCS store checks the permission to upload by a resumable upload, to which it sends nothing", async () => {
  const { harness, store } = storeWith([session, { status: 403 }]);
  await store.checkUpload("k", never);
  expect(harness.asked.slice(1).map(({ line }) => line)).toEqual([expect.stringMatching(/^POST .*=resumable$/)]);
  await expect(store.checkUpload("k", never)).rejects.toThrow("status 403");
});
