import { expect, test } from "vitest";
import { parseBackupPlan, parseRestorePlan } from "../../../../src/core/backup/scheduled/mod.ts";
import { StoreHarness, sourcesOf } from "../objects/store-harness.ts";

const sources = sourcesOf(new StoreHarness([]));
const dir = { dir: "/x", name: "n" };

test.each([
  [{ version: 2 }, "invalid version"],
  [{ type: "ftp" }, "unsupported storage type"],
  [{ type: "file", interval: "5s" }, '"sub": expected an object, found nothing'],
  [{ type: "file", interval: "5", sub: dir }, 'time: missing unit in duration "5"'],
  [{ type: "file", interval: true, sub: dir }, "invalid duration"],
  [{ type: "file", sub: dir }, "invalid interval"],
  [{ type: "file", interval: "5s", keep: 3, sub: dir }, '"keep" needs "timestamp": true'],
  [{ type: "file", interval: "5s", sub: { dir: "x", name: "n" } }, "directory path must be absolute: x"],
  [
    { type: "file", interval: "5s", sub: { dir: "/x", name: "../n" } },
    "invalid file parameter: ../n (must be a simple filename without path separators)",
  ],
  [{ type: "s3", interval: "5s", sub: { bucket: "b" } }, '"path" is missing'],
  [
    { type: "s3", interval: "5s", sub: { bucket: "b", path: "p", sse: "on" } },
    'server-side encryption must be AES256, aws:kms or aws:kms:dsse, not "on"',
  ],
  [
    { type: "s3", interval: "5s", sub: { bucket: "b", path: "p", sse: "AES256", sseKmsKeyId: "k" } },
    "a KMS key ID needs the server-side encryption aws:kms or aws:kms:dsse, not AES256",
  ],
  [{ type: "s3", interval: "5s", sub: { bucket: 5, path: "p" } }, 'sub: "bucket": expected a string, found a number'],
  [
    { type: "s3", interval: "5s", sub: { endpoint: "http://h/p?q", bucket: "b", path: "p" } },
    "invalid endpoint: http://h/p?q (must be https://HOST[:PORT][/PATH], with special characters as %XX)",
  ],
  [
    { type: "gcs", interval: "5s", sub: { bucket: "b", name: "n", credentials_path: "/none" } },
    "open /none: no such file or directory",
  ],
  [
    { type: "s3", interval: "5s", sub: { bucket: "b", path: "p", sse: "AES256", server_side_encryption: "aws:kms" } },
    '"server_side_encryption" and "sse" are one setting, but differ: remove one',
  ],
  [
    { type: "gcs", interval: "5s", sub: { bucket: "b", name: "n", kms_key_name: "k" } },
    'the KMS key must be projects/P/locations/L/keyRings/R/cryptoKeys/K, not "k"',
  ],
])("the invalid backup configuration %j is rejected", async (plan, error) => {
  expect(await parseBackupPlan(JSON.stringify(plan), sources)).toEqual({ ok: false, error });
});

test.each([
  [{ type: "s3", sub: { region: "r", bucket: "b", path: "a/p" } }, "s3://b/a/p"],
  [{ type: "s3", sub: { endpoint: "h/storage/v1/s3/", bucket: "b", path: "p" } }, "https://h/storage/v1/s3/b/p"],
  [{ type: "s3", sub: { endpoint: "minio:9000", bucket: "b", path: "p" } }, "https://minio:9000/b/p"],
  [{ type: "gcs", sub: { bucket: "b", name: "n" } }, "gs://b/n"],
  [{ TYPE: "file", Sub: { Dir: "/x", NAME: "n" } }, "dir:/x, file:n"],
])("the restore configuration %j describes its location as %s", (plan, name) => {
  const parsed = parseRestorePlan(JSON.stringify(plan), sources);
  expect(parsed).toMatchObject({ ok: true, value: { timeout: { of: "silence", limitMs: 30_000 }, place: { name } } });
});

const bucket = { endpoint: "http://store", bucket: "b", path: "p", access_key_id: "AK", secret_access_key: "SK" };
const s3File = (top: object, sub: object): string =>
  JSON.stringify({ version: 1, type: "s3", interval: "5s", ...top, sub: { ...bucket, ...sub } });

test.each([
  [{ server_side_encryption: "AES256" }, ["AES256"]],
  [{ server_side_encryption: "aws:kms:dsse", sse_kms_key_id: "alias/k" }, ["aws:kms:dsse", "alias/k"]],
  [{ server_side_encryption: "aws:kms", sse: "aws:kms" }, ["aws:kms"]],
])("with %j, an upload asks for the encryption %j", async (sub, values) => {
  const harness = new StoreHarness([{}]);
  const plan = await parseBackupPlan(s3File({}, sub), sourcesOf(harness));
  if (plan.ok) await plan.value.place.store.put("p", new Uint8Array(1), {}, new AbortController().signal);
  const sent = Object.entries(harness.asked[0]?.headers ?? {}).filter(([name]) => name.includes("encryption"));
  expect(sent.map(([, value]) => value)).toEqual(values);
});

test.each([
  [
    {},
    { server_side_encription: "AES256" },
    '"server_side_encription" in "sub" (did you mean "server_side_encryption"?)',
  ],
  [{}, { serverSideEncryption: "AES256" }, 'did you mean "server_side_encryption"?'],
  [{}, { regoin: "eu-west-1" }, 'did you mean "region"?'],
  [{}, { encryption: "AES256" }, '"encryption" in "sub" (known: path,'],
  [{}, { kms_key_name: "k" }, '"kms_key_name" in "sub"'],
  [{}, { storage_class: "STANDARD_IA" }, '"storage_class" in "sub"'],
  [{}, { timestamp: true }, '"timestamp" in "sub"'],
  [{ sse: "AES256" }, {}, '"sse" at the top level'],
  [{ timestamps: true }, {}, 'did you mean "timestamp"?'],
  [{ compress: false }, {}, '"compress" at the top level'],
  [{ max_backups: 5 }, {}, '"max_backups" at the top level'],
])("a key that looks like a setting is refused in both kinds of file: %j, %j", async (top, sub, message) => {
  const refused = { ok: false, error: expect.stringContaining(message) };
  expect(await parseBackupPlan(s3File(top, sub), sources)).toEqual(refused);
  expect(parseRestorePlan(s3File(top, sub), sources)).toEqual(refused);
});

test.each([
  { comment: "nightly" },
  { Comments: ["a", "b"] },
  { key_note: "rotated" },
  { "//": 1 },
  { _sse: "AES256" },
  { owner: "operations" },
])("the note %j is accepted at both levels, and logged", async (note) => {
  const unknown = `ignoring the unknown key ${JSON.stringify(Object.keys(note)[0])}`;
  const accepted = { ok: true, value: { warnings: [`${unknown} at the top level`, `${unknown} in "sub"`] } };
  expect(await parseBackupPlan(s3File(note, note), sources)).toMatchObject(accepted);
  expect(parseRestorePlan(s3File(note, note), sources)).toMatchObject(accepted);
});

test("one file with all of rqlite's keys serves for backups and restores without a warning", async () => {
  const top = { no_compress: true, timestamp: true, vacuum: true, timeout: "1m", continue_on_failure: true };
  const key = "projects/p/locations/l/keyRings/r/cryptoKeys/k";
  const gcs = { endpoint: "", project_id: "p", bucket: "b", name: "n", credentials_path: "", kms_key_name: key };
  const s3 = { region: "r", force_path_style: true, server_side_encryption: "aws:kms", sse_kms_key_id: "k" };
  for (const file of [s3File(top, s3), JSON.stringify({ ...top, interval: "5s", type: "gcs", sub: gcs })]) {
    expect(await parseBackupPlan(file, sources)).toMatchObject({ ok: true, value: { warnings: [] } });
    expect(parseRestorePlan(file, sources)).toMatchObject({ ok: true, value: { warnings: [] } });
  }
});

test.each([
  ...["METADATA.json", "metadata.JSON", "METADATA.json.tmp", ".touch", ".upload-1", "quolite-backup-order"].map(
    (name) => ({ type: "file", sub: { ...dir, name } }),
  ),
  { type: "s3", sub: { ...bucket, path: "a/quolite-backup-order" } },
])("no backup is written under the reserved name in %j, but an existing one can be restored", async (place) => {
  const file = JSON.stringify({ ...place, interval: "5s" });
  expect(await parseBackupPlan(file, sources)).toEqual({ ok: false, error: expect.stringContaining("is reserved") });
  expect(parseRestorePlan(file, sources).ok).toBe(true);
});
