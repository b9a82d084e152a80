/** Stores differ in what they do with leading and repeated slashes in keys. */
import { describe, expect, test } from "vitest";
import { S3Store } from "../../../../src/core/backup/objects/mod.ts";
import type { HttpClient } from "../../../../src/core/ports/mod.ts";
import { StoreHarness } from "./store-harness.ts";

type Spelling = (key: string) => string | null;

const never = new AbortController().signal;
const kept = (key: string): string => key;
const trimmed = (key: string): string => key.replace(/^\/+/, "");
const merged = (key: string): string => key.replace(/\/+/g, "/");
const cleaned = (key: string): string => trimmed(merged(key));

/** `keyOf` and `prefixOf` tell how the store reads a request's key and a listing's prefix. Null denies access. */
function bucketWith(keyOf: Spelling, prefixOf: Spelling) {
  const keys = new Set<string>();
  const respond = (method: string, url: string): readonly [number, string?] => {
    const [path = "", search] = url.replace("http://store/b/", "").split("?");
    const query = new URLSearchParams(search);
    const key = search === undefined ? keyOf(path) : prefixOf(query.get("prefix") ?? "");
    if (key === null) return [403, "<Error><Code>AccessDenied</Code></Error>"];
    if (method === "PUT") keys.add(key);
    if (method === "DELETE") keys.delete(key);
    if (search === undefined) return [keys.has(key) ? 200 : 404];
    const after = prefixOf(query.get("start-after") ?? "") ?? "";
    const found = [...keys].filter((one) => one.startsWith(key) && one > after && !one.includes("/", key.length));
    const contents = found.sort().map((one) => `<Contents><Key>${one}</Key></Contents>`);
    return [200, `<ListBucketResult>${contents.join("")}</ListBucketResult>`];
  };
  const request: HttpClient["request"] = async ({ method, url }) => {
    const [status, text = ""] = respond(method, url);
    return { status, statusText: "", headers: new Map([["etag", '"e"']]), body: new Blob([text]).stream() };
  };
  const current = async () => ({ accessKeyId: "AK", secretAccessKey: "SK", sessionToken: null });
  const store = new S3Store(
    { ...new StoreHarness([]).ports, timers: { after: () => () => {}, soon: queueMicrotask }, httpClient: { request } },
    { bucket: "b", region: "r", endpoint: "http://store", forcePathStyle: true, credentials: { current, forget() {} } },
  );
  const list = async (prefix: string, after: string | null = null): Promise<string[]> => {
    const listed = [];
    for await (const { key } of store.list(prefix, after, never)) listed.push(key);
    return listed;
  };
  return { keys, store, list };
}

describe.each(["/", "/prod/", "//prod/", "a//b/", "/a///b//"])("S3 keys under the prefix %s", (prefix) => {
  test.each([
    ["keeps slashes", kept, kept],
    ["drops leading slashes", trimmed, trimmed],
    ["drops leading slashes, except in listings", trimmed, kept],
    ["merges slashes, except in listings", merged, kept],
    ["drops leading slashes and merges repeated ones", cleaned, cleaned],
    ["drops and merges slashes, except in listings", cleaned, kept],
  ])("an S3 listing returns keys as they were uploaded if the server %s", async (_, keyOf, prefixOf) => {
    const { keys, store, list } = bucketWith(keyOf, prefixOf);
    const names = [`${prefix}1`, `${prefix}2`];
    for (const name of names) await store.put(name, new Uint8Array(1), {}, never);
    expect(await list(prefix)).toEqual(names);
    expect(await list(prefix, `${prefix}1`)).toEqual([`${prefix}2`]);
    await store.remove(await list(prefix), never);
    expect(keys.size).toBe(0);
  });

  test("an S3 listing omits the objects under a prefix that differs only in its slashes", async () => {
    const { keys, list } = bucketWith(kept, kept);
    keys.add(`${cleaned(prefix)}1`);
    expect(await list(prefix)).toEqual([]);
  });

  test("an S3 listing fails with 403 only if the exact prefix is denied, not a variant with other slashes", async () => {
    expect(await bucketWith(kept, (key) => (key === prefix ? key : null)).list(prefix)).toEqual([]);
    await expect(bucketWith(kept, () => null).list(prefix)).rejects.toThrow("status 403");
  });
});
