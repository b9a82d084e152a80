import { createHash } from "node:crypto";
import { describe, expect, test } from "vitest";
import { type ObjectBody, S3Store } from "../../../../src/core/backup/objects/mod.ts";
import { PartReader } from "../../../../src/core/backup/objects/part-reader.ts";
import { s3PartBytes } from "../../../../src/core/backup/objects/s3-upload.ts";
import { delay, type HttpClient, HttpClientError } from "../../../../src/core/ports/mod.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";
import { type Answer, StoreHarness, sized } from "./store-harness.ts";

const never = new AbortController().signal;
const text = (body: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(body);
const error = (code: string, more = ""): string => `<Error><Code>${code}</Code><Message>why</Message>${more}</Error>`;

function storeWith(answers: readonly Answer[], options: { endpoint?: string; bucket?: string } = {}) {
  const harness = new StoreHarness(answers);
  let tokens = 0;
  const store = new S3Store(harness.ports, {
    bucket: "b",
    region: "eu-west-1",
    endpoint: null,
    forcePathStyle: false,
    ...options,
    credentials: {
      current: () => Promise.resolve({ accessKeyId: "AK", secretAccessKey: "SK", sessionToken: `token ${tokens}` }),
      forget: () => {
        tokens++;
      },
    },
  });
  const put = (body: ObjectBody = text("x"), ifAbsent = false) => store.put("k", body, { ifAbsent }, never);
  return { harness, store, put };
}

/** A body of two parts. */
const big = (): ReadableStream<Uint8Array> =>
  new ReadableStream({
    start(controller) {
      controller.enqueue(new Uint8Array(9_000_000));
      controller.close();
    },
  });

test.each([
  [{}, "https://b.s3.eu-west-1.amazonaws.com/k"],
  [{ bucket: "b.c" }, "https://s3.eu-west-1.amazonaws.com/b.c/k"],
  [{ endpoint: "https://store:9000" }, "https://b.store:9000/k"],
  [{ endpoint: "http://127.0.0.1:9000" }, "http://127.0.0.1:9000/b/k"],
])("the S3 store with the options %o addresses an object as %s", async (options, url) => {
  const { harness, put } = storeWith([{}], options);
  await put();
  expect(harness.asked[0]?.line).toBe(`PUT ${url}`);
});

describe("S3 error handling", () => {
  test("the S3 store retries throttling, timeouts and connection resets with backoff", async () => {
    const slow = { status: 503, body: error("SlowDown") };
    const { harness, put } = storeWith([
      slow,
      slow,
      { fault: "reset" },
      { status: 400, body: error("RequestTimeout") },
      {},
    ]);
    expect(await put()).toBe("stored");
    expect(harness.pausesMs).toEqual([...harness.pausesMs].sort((left, right) => left - right));
    expect(harness.pausesMs.length).toBe(4);
  });

  test("the S3 store waits for the seconds in Retry-After before it retries", async () => {
    const { harness, put } = storeWith([{ status: 429, headers: { "retry-after": "7" } }, {}]);
    await put();
    expect(harness.pausesMs).toEqual([7000]);
  });

  test("the S3 store waits until the date in Retry-After, measured by the server's clock", async () => {
    const headers = { "retry-after": "Mon, 05 Jan 2026 12:00:09 GMT", date: "Mon, 05 Jan 2026 12:00:00 GMT" };
    const undated = { "retry-after": "Mon, 05 Jan 2026 10:30:05 GMT" };
    const { harness, put } = storeWith([{ status: 503, headers }, { status: 503, headers: undated }, {}]);
    await put();
    expect(harness.pausesMs).toEqual([9000, 5000]);
  });

  test("the S3 store doesn't retry after 501 Not Implemented", async () => {
    const { put } = storeWith([{ status: 501, body: error("NotImplemented") }]);
    await expect(put()).rejects.toThrow("why (NotImplemented, status 501)");
  });

  test("the S3 store gives up after repeated 503 responses, and reports the server's message", async () => {
    const { put } = storeWith(Array.from({ length: 8 }, () => ({ status: 503, body: error("SlowDown") })));
    await expect(put()).rejects.toThrow("PUT b/k: why (SlowDown, status 503)");
  });

  test("the S3 store follows a redirect to the bucket's region, and keeps using that region", async () => {
    const moved = { status: 301, headers: { "x-amz-bucket-region": "us-west-2" }, body: error("PermanentRedirect") };
    const { harness, put } = storeWith([moved, {}, {}]);
    await put();
    await put();
    expect(harness.asked.slice(1).map(({ line }) => line)).toEqual(
      Array.from({ length: 2 }, () => "PUT https://b.s3.us-west-2.amazonaws.com/k"),
    );
    expect(harness.asked[1]?.headers.authorization).toContain("/us-west-2/s3/aws4_request");
  });

  test("the S3 store signs with the server's time after RequestTimeTooSkewed", async () => {
    const headers = { date: "Mon, 05 Jan 2026 12:00:00 GMT" };
    const { harness, put } = storeWith([{ status: 403, headers, body: error("RequestTimeTooSkewed") }, {}]);
    await put();
    expect(harness.asked.map((asked) => asked.headers["x-amz-date"])).toEqual(["20260105T103000Z", "20260105T120000Z"]);
  });

  test("the S3 store refreshes its credentials after ExpiredToken", async () => {
    const { harness, put } = storeWith([{ status: 400, body: error("ExpiredToken") }, {}]);
    await put();
    expect(harness.asked.map((asked) => asked.headers["x-amz-security-token"])).toEqual(["token 0", "token 1"]);
  });

  test("the S3 store doesn't retry after 403 AccessDenied", async () => {
    const { harness, put } = storeWith([{ status: 403, body: error("AccessDenied") }]);
    await expect(put()).rejects.toThrow("why (AccessDenied, status 403)");
    expect(harness.isOver).toBe(true);
  });
});

const begun = { body: "<UploadId>U</UploadId>" };
const part = { headers: { etag: '"e"' } };
const taken = { status: 412, body: error("PreconditionFailed") };
const whole = sized(9_000_000);
const compatible = { endpoint: "http://store" };

describe("checksums, which buckets with Object Lock demand", () => {
  const sumOf = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("base64");
  const sums = ({ asked }: StoreHarness) => asked.map(({ headers }) => headers["x-amz-checksum-sha256"]);
  const unknown = { status: 400, body: "<Error><Message>Unsupported header 'x-amz-checksum-sha256'</Message></Error>" };

  test("the S3 store sends a SHA-256 checksum with an object", async () => {
    const { harness, put } = storeWith([{}]);
    await put();
    expect(sums(harness)).toEqual([sumOf(text("x"))]);
  });

  test("a multipart S3 upload sends checksums with each part and in the completion request", async () => {
    const { harness, put } = storeWith([begun, part, part, {}, whole]);
    await put(big());
    const parts = [2 ** 23, 9_000_000 - 2 ** 23].map((length) => sumOf(new Uint8Array(length)));
    expect(harness.asked[0]?.headers["x-amz-checksum-algorithm"]).toBe("SHA256");
    expect(sums(harness)).toEqual([undefined, ...parts, undefined, undefined]);
    expect(harness.asked[3]?.body.match(/(?<=<ChecksumSHA256>)[^<]+/g)).toEqual(parts);
  });

  test("the S3 store stops sending checksums once an S3-compatible server rejects them", async () => {
    const { harness, put } = storeWith([unknown, {}, sized(1), {}, sized(1)], compatible);
    expect([await put(), await put()]).toEqual(["stored", "stored"]);
    expect(sums(harness)).toEqual([sumOf(text("x")), undefined, undefined, undefined, undefined]);
  });

  test("a multipart upload restarts without checksums if the server rejects them on the first part", async () => {
    const { harness, put } = storeWith([begun, unknown, { status: 204 }, begun, part, part, {}, whole], compatible);
    expect(await put(big())).toBe("stored");
    expect(JSON.stringify(harness.asked.slice(3))).not.toMatch(/checksum/i);
  });

  test("the next multipart upload omits checksums if the server rejects them on completion", async () => {
    const { harness, put } = storeWith(
      [begun, part, part, unknown, { status: 204 }, begun, part, part, {}, whole],
      compatible,
    );
    await expect(put(big())).rejects.toThrow("Unsupported header");
    expect(await put(big())).toBe("stored");
    expect(JSON.stringify(harness.asked.slice(5))).not.toMatch(/checksum/i);
  });

  test("the S3 store keeps sending checksums if an object is rejected for another reason", async () => {
    const demanded = { status: 400, body: "<Error><Message>Content-MD5 is required</Message></Error>" };
    const { harness, put } = storeWith([{ status: 400, body: error("KeyTooLong") }, demanded, {}], compatible);
    await expect(put()).rejects.toThrow("KeyTooLong");
    await put();
    expect(sums(harness).at(-1)).toBe(sumOf(text("x")));
  });
});

test.each<[string, readonly Answer[], string | null]>([
  ["accepts a store that honours them", [{}, begun, part, taken, { status: 204 }], null],
  [
    "detects a store that ignores them in multipart uploads, as Ceph 19 does",
    [taken, begun, part, {}, sized(1)],
    "ignored-for-parts",
  ],
  [
    "detects a store that doesn't implement them, such as Backblaze B2",
    [{ status: 501, body: error("NotImplemented") }, { status: 501 }],
    "unknown",
  ],
  ["accepts a store without multipart uploads", [taken, {}], null],
])("the S3 store's check for conditional write support %s", async (_, answers, fault) => {
  const { harness, store } = storeWith(answers, compatible);
  expect(await store.conditionError("k", never)).toBe(fault);
  expect(harness.isOver).toBe(true);
});

describe("a multipart upload", () => {
  const conflict = { status: 409, body: error("ConditionalRequestConflict") };

  test("a multipart upload is aborted after a conflict with a concurrent upload", async () => {
    const { harness, put } = storeWith([begun, part, part, conflict, { status: 404 }, { status: 204 }]);
    await expect(put(big(), true)).rejects.toThrow("another upload of k was in progress");
    expect(harness.asked.slice(3).map(({ line }) => line.split(" ")[0])).toEqual(["POST", "HEAD", "DELETE"]);
  });

  test.each([conflict, { status: 404, body: error("NoSuchUpload") }])(
    "a conditional multipart upload that ends in status $status reports a conflict, even if the existing object has its size",
    async (end) => {
      const { put } = storeWith([
        begun,
        part,
        part,
        end,
        { headers: { "content-length": "9000000" } },
        { status: 204 },
      ]);
      expect(await put(big(), true)).toBe("exists");
    },
  );

  test("a multipart upload retries an interrupted part, and completes", async () => {
    const { harness, put } = storeWith([begun, { fault: "reset" }, part, part, {}, whole]);
    expect(await put(big(), true)).toBe("stored");
    expect(harness.asked.at(-2)?.headers["if-none-match"]).toBe("*");
    expect(harness.asked.at(-2)?.body).toContain('<PartNumber>2</PartNumber><ETag>"e"</ETag>');
  });

  test("a multipart upload succeeds if the completion response was lost but the object exists", async () => {
    const answers = [begun, part, part, { fault: "reset" } as const, { status: 404, body: error("NoSuchUpload") }];
    const { put } = storeWith([...answers, { headers: { "content-length": "9000000" } }]);
    expect(await put(big())).toBe("stored");
  });

  test("a multipart upload retries a completion that returns an error with status 200", async () => {
    const { harness, put } = storeWith([begun, part, part, { body: error("InternalError") }, {}, whole]);
    expect(await put(big())).toBe("stored");
    expect(harness.isOver).toBe(true);
  });

  test("a failed multipart upload deletes its parts", async () => {
    const { harness, put } = storeWith([begun, { status: 403, body: error("AccessDenied") }, { status: 204 }]);
    await expect(put(big())).rejects.toThrow("AccessDenied");
    expect(harness.asked.at(-1)?.line).toMatch(/^DELETE .*uploadId=U$/);
  });
});

describe("an S3 upload that the store has not verified as a whole", () => {
  const completed = {
    body: "<CompleteMultipartUploadResult><ETag>&quot;e&quot;</ETag></CompleteMultipartUploadResult>",
  };
  const page = { headers: {}, body: "<html>Please sign in</html>" };
  const noChecksums = { status: 400, body: error("InvalidArgument") };

  test.each<[string, ObjectBody, readonly Answer[]]>([
    ["came in parts", big(), [begun, part, part, completed, sized(0), { status: 204 }, { status: 404 }]],
    ["had no checksum", text("x"), [noChecksums, {}, sized(0), { status: 204 }]],
  ])("fails, and is removed, if it %s and the object is short", async (_, body, answers) => {
    const { harness, put } = storeWith(answers, compatible);
    await expect(put(body)).rejects.toThrow("the store has 0 bytes instead of the");
    expect(harness.asked.map(({ line }) => line)).toContain("DELETE http://b.store/k");
  });

  test.each([
    [{ status: 404 }, "the store has no such object"],
    [sized(5), "the store has 5 bytes"],
  ])("fails, and leaves an older object alone, if a gateway has answered it: %j", async (found, message) => {
    const { harness, put } = storeWith([page, found], compatible);
    await expect(put()).rejects.toThrow(message);
    expect(harness.asked).toHaveLength(2);
  });

  test("succeeds with credentials that allow only uploads", async () => {
    const denied = Array.from({ length: 4 }, () => ({ status: 403 }));
    expect(await storeWith([begun, part, part, completed, ...denied]).put(big())).toBe("stored");
  });
});

describe("the parts of a large S3 object", () => {
  const sizes = (endpoint: string | null) => Array.from({ length: 10_000 }, (_, count) => s3PartBytes(count, endpoint));

  test("hold more than 5 TiB, and stay within S3's bounds", () => {
    expect(sizes(null).reduce((sum, size) => sum + size)).toBeGreaterThan(5 * 2 ** 40);
    expect([Math.min(...sizes(null)), Math.max(...sizes(null))]).toEqual([8 * 2 ** 20, 4 * 2 ** 30]);
  });

  test("have one size on Cloudflare R2, which refuses others", () => {
    expect(new Set(sizes("https://account.eu.r2.cloudflarestorage.com")).size).toBe(1);
  });

  test("lose no byte while they grow", async () => {
    const parts = new PartReader(new Blob(["abcdefghij"]).stream(), (count) => 2 ** count);
    const next = async (): Promise<string> => new TextDecoder().decode((await parts.next()).bytes);
    expect([await next(), await next(), await next(), await next()]).toEqual(["a", "bc", "defg", "hij"]);
  });
});

test("an interrupted S3 download resumes from the last byte of the same object version", async () => {
  const first = { headers: { etag: '"v1"' }, body: "hello ", isCut: true };
  const { harness, store } = storeWith([first, { fault: "unreachable" }, { status: 206, body: "world" }]);
  const body = await store.get("k", null, never);
  expect(await new Response(body).text()).toBe("hello world");
  expect(harness.asked.at(-1)?.headers).toMatchObject({ range: "bytes=6-", "if-match": '"v1"' });
});

test("a resumed S3 download fails if the object was replaced", async () => {
  const first = { headers: { etag: '"v1"' }, body: "hello ", isCut: true };
  const { store } = storeWith([first, { status: 412, body: error("PreconditionFailed") }]);
  await expect(new Response(await store.get("k", null, never)).text()).rejects.toThrow("the object was replaced");
});

test("an S3 listing follows continuation tokens, and decodes the keys", async () => {
  const item = (key: string): string =>
    `<Contents><Key>${key}</Key><Size>3</Size><LastModified>2026-01-05T10:30:00.000Z</LastModified></Contents>`;
  const { harness, store } = storeWith([
    {
      body: `<R><EncodingType>url</EncodingType>${item("a%2Fb+c")}<NextContinuationToken>N</NextContinuationToken></R>`,
    },
    { body: `<R>${item("d &amp; e")}</R>` },
  ]);
  const found: unknown[] = [];
  for await (const object of store.list("a", null, never)) found.push(object);
  const rest = { sizeBytes: 3, modifiedMs: Date.UTC(2026, 0, 5, 10, 30) };
  expect(found).toEqual([
    { key: "a/b c", ...rest },
    { key: "d & e", ...rest },
  ]);
  expect(harness.asked[1]?.line).toContain("continuation-token=N");
});

describe("an S3 listing", () => {
  const page = (key: string, isTruncated: boolean, token: string): Answer => ({
    body: `<IsTruncated>${isTruncated}</IsTruncated><Contents><Key>${key}</Key></Contents><NextContinuationToken>${token}</NextContinuationToken>`,
  });
  const keysIn = async (store: S3Store): Promise<readonly string[]> => {
    const keys: string[] = [];
    for await (const { key } of store.list("", null, never)) keys.push(key);
    return keys;
  };

  test.each(["", "N"])(
    "an S3 listing ends when IsTruncated is false, even with the continuation token %j",
    async (token) => {
      expect(await keysIn(storeWith([page("a", false, token)]).store)).toEqual(["a"]);
    },
  );

  test("an S3 listing may have attributes, comments, CDATA and self-closing elements", async () => {
    const body = `<?xml version="1.0"?>
      <R xmlns="x"><Contents/><!-- <Contents><Key>no</Key></Contents> -->
      <Contents id="1"><Key> &#x1F600;<![CDATA[<&amp;]]></Key></Contents></R>`;
    expect(await keysIn(storeWith([{ body }]).store)).toEqual([" \u{1F600}<&amp;"]);
  });

  const listing = (beforeKey = ""): string =>
    `<ListBucketResult xmlns="x"><Contents>${beforeKey}<Key>a&b &lt;&nbsp;</Key></Contents></ListBucketResult>`;

  test.each([
    `\uFEFF \n<?xml version="1.0"?>\n${listing()}\n\0`,
    `<?xml version="1.0">${listing()}`,
    `<br><b>Warning</b>${listing()}</p>`,
    listing().replaceAll("ListBucketResult", "s3:ListBucketResult"),
    listing("<Owner>O'Neil <o@example.com> &#99999999; 1 < 2 <!-- </Owner>"),
    listing("<Metadata><größe>1</größe><2nd/></Metadata>"),
  ])("a complete S3 listing is read despite flaws: %j", async (body) => {
    expect(await keysIn(storeWith([{ body }]).store)).toEqual(["a&b <&nbsp;"]);
  });

  test("an S3 listing that breaks off anywhere is not taken for complete", async () => {
    for (let length = "<ListBucket".length; length < listing().length; length++) {
      const answer = { body: listing().slice(0, length) };
      const { store } = storeWith([answer, answer]);
      await expect(keysIn(store)).rejects.toThrow("the list of b/ is cut off");
      await expect(store.hasDir("d", never)).rejects.toThrow("the list of b/d/ is cut off");
    }
  });

  test.each([
    ["<!DOCTYPE html><html><body><h1>Forbidden</h1><hr></body></html>", "status 403"],
    ["<html><head><meta></head><Code>No</Code><Message>a & b</Message></html>", "a & b (No, status 403)"],
    ["<Error><Resource>a<b</Resource><Code>No</Code><Message><![CDATA[<a>]]></Message>", "<a> (No, status 403)"],
  ])("the refusal of an S3 listing need not be well-formed: %s", async (body, message) => {
    await expect(keysIn(storeWith([{ status: 403, body }]).store)).rejects.toThrow(message);
  });

  test("a truncated S3 listing without a continuation token resumes after its last key", async () => {
    const { harness, store } = storeWith([page("a", true, ""), page("b", false, "")]);
    expect(await keysIn(store)).toEqual(["a", "b"]);
    expect(harness.asked[1]?.line).toContain("start-after=a");
  });

  test("an empty page with a continuation ends neither a listing nor the search for a directory", async () => {
    const empty = { body: "<IsTruncated>true</IsTruncated><NextContinuationToken>N</NextContinuationToken>" };
    const none = { body: "<ListBucketResult></ListBucketResult>" };
    const { store } = storeWith([empty, page("a", false, ""), empty, page("d/a", true, "M"), empty, none]);
    expect(await keysIn(store)).toEqual(["a"]);
    expect([await store.hasDir("d", never), await store.hasDir("d", never)]).toEqual([true, false]);
  });

  test.each(["", "<html>Please sign in</html>", "<html>You lack s3:ListBucket</html>"])(
    "the response %j doesn't pass for an empty S3 listing",
    async (body) => {
      const { store } = storeWith([{ body }, { body }]);
      await expect(keysIn(store)).rejects.toThrow("expected a list of b/, found other data");
      await expect(store.hasDir("d", never)).rejects.toThrow("expected a list of b/d/, found other data");
    },
  );

  test.each(["", "N"])("an S3 listing fails if the server repeats a page (continuation token %j)", async (token) => {
    const { store } = storeWith([page("a", true, token), page("a", true, token)]);
    await expect(keysIn(store)).rejects.toThrow("the list of b/ is incomplete");
  });
});

test("a multipart upload checks with HEAD that the key is free if the server ignores conditional writes", async () => {
  const { harness, store, put } = storeWith(
    [taken, begun, part, {}, sized(1), begun, part, part, {}, { status: 204 }],
    compatible,
  );
  await store.conditionError("k", never);
  expect(await put(big(), true)).toBe("exists");
  expect(harness.asked.slice(-2).map(({ line }) => line.split(" ")[0])).toEqual(["HEAD", "DELETE"]);
});

test.for([
  ["is retried after 120 s with more time if the bucket answers promptly", 10, [120_000, 250_000]],
  ["is retried after 120 s with more time if the bucket is silent", 1e9, [120_000, 250_000]],
  ["is sent once if other requests wait behind it", 8000, [250_000]],
] as const)("an upload that takes 250 s %s", async ([, roundTripMs, expectedMs]) => {
  const time = new VirtualTime();
  const { ports } = new StoreHarness([{}, {}, {}]);
  const waitsMs: number[] = [];
  const request: HttpClient["request"] = async (upload, signal) => {
    upload.sent?.(8e6);
    const beganMs = time.nowMs();
    await delay(time, upload.method === "PUT" ? 250_000 : roundTripMs, signal);
    if (upload.method === "PUT") waitsMs.push(time.nowMs() - beganMs);
    if (signal.aborted) throw new HttpClientError("timeout", "i/o timeout");
    return ports.httpClient.request(upload, signal);
  };
  const keys = { accessKeyId: "AK", secretAccessKey: "SK", sessionToken: "" };
  const credentials = { current: async () => keys, forget: () => undefined };
  const options = { bucket: "b", region: "r", endpoint: null, forcePathStyle: false, credentials };
  const store = new S3Store({ ...ports, clock: time, timers: time, httpClient: { request } }, options);
  const stored = store.put("k", new Uint8Array(2 ** 20), {}, never);
  while ((await Promise.race([stored, "pending"])) === "pending") await time.pass(60_000);
  expect(waitsMs).toEqual(expectedMs);
});

test("the S3 store checks the permission to upload by a multipart upload, which it abandons", async () => {
  const begun = { body: "<UploadId>7</UploadId>" };
  const { harness, store } = storeWith([begun, { status: 204 }, { status: 403, body: error("AccessDenied") }]);
  await store.checkUpload("k", never);
  expect(harness.asked.map(({ line }) => line.replace(/ .*\//, " "))).toEqual([
    "POST k?uploads=",
    "DELETE k?uploadId=7",
  ]);
  await expect(store.checkUpload("k", never)).rejects.toThrow("AccessDenied");
});
