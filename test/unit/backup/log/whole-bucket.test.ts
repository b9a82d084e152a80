/** A replica at the top of a bucket, among the objects of other programs. */
import { expect, test } from "vitest";
import { IdentityFile } from "../../../../src/core/backup/age/mod.ts";
import { ReplicaReader } from "../../../../src/core/backup/log/mod.ts";
import { BackupReplica } from "../../../../src/core/backup/log/replica.ts";
import { openStoreUrl, type ReplicaPlace } from "../../../../src/core/backup/objects/mod.ts";
import { createHasher, messageOf } from "../../../../src/core/base/mod.ts";
import type { HttpClientRequest } from "../../../../src/core/ports/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { StoreHarness, sourcesOf } from "../objects/store-harness.ts";

const { signal } = new AbortController();
const name = "0000000000000001-0000000000000001.ltx";
const foreignKeys = [
  ...["/0000/notes.txt", "./photo.jpg", "0000/", "0000/notes.txt", `0000/${name}.bak`, "generations/1.png"],
  ...[`0009/0000/${name}`, `00090/${name}`, `other/0009/${name}`, name],
];

/** Opens a bucket that only lists keys, and ignores the delimiter. A strict one refuses prefixes that are not normal paths. */
function bucketOf(keys: readonly string[], isStrict = false): ReplicaPlace {
  const request = async ({ url }: HttpClientRequest) => {
    const prefix = new URL(url).searchParams.get("prefix") ?? "";
    const items = keys.filter((key) => key.startsWith(prefix)).map((key) => `<Contents><Key>${key}</Key></Contents>`);
    const body = new Blob(["<ListBucketResult>", ...items, "</ListBucketResult>"]).stream();
    return { status: isStrict && /^[./]/.test(prefix) ? 400 : 200, statusText: "", headers: new Map(), body };
  };
  const sources = sourcesOf(new StoreHarness([]), { AWS_ACCESS_KEY_ID: "AK", AWS_SECRET_ACCESS_KEY: "SK" });
  const timers = { ...sources.ports.timers, after: () => () => undefined };
  const ports = { ...sources.ports, timers, httpClient: { request } };
  const place = openStoreUrl("s3://b?endpoint=localhost", { ...sources, ports });
  if (!place.ok) throw new Error(place.error);
  return place.value;
}

async function restoreError(place: ReplicaPlace): Promise<string | null> {
  const files = new FaultyFiles();
  const ports = { clock: { nowMs: Date.now }, timers: { soon: queueMicrotask } };
  const reader = new ReplicaReader(
    place,
    new IdentityFile(files, "-identity", []),
    await createHasher(),
    ports,
    signal,
  );
  return reader
    .restore({ type: "newest" }, files.open("/database", "create"), { planned() {}, received() {} })
    .then((restored) => (restored.ok ? null : restored.error), messageOf);
}

test("only LTX files directly in a level belong to the replica, so nothing else is read or expired", async () => {
  const files = await new BackupReplica(bucketOf([...foreignKeys, `0000/${name}`, `0009/${name}`])).files(signal);
  expect(files.map(({ key }) => key)).toEqual([`0009/${name}`, `0000/${name}`]);
});

test.each([false, true])("a bucket with only other objects is an empty replica (strict: %s)", async (isStrict) => {
  expect(await restoreError(bucketOf(foreignKeys, isStrict))).toBe(await restoreError(bucketOf([])));
});

test.each([
  [`./0009/${name}`, 'found it under "./", where Litestream before 0.5.19 put it'],
  [`/0001/${name}`, 'found it under "/", where Litestream before 0.5.19 put it'],
  ["generations/0123456789abcdef/snapshots/00000000.snapshot.lz4", "this is a replica of Litestream before 0.5"],
])("a bucket with the key %s doesn't pass for an empty replica", async (key, error) => {
  expect(await restoreError(bucketOf([...foreignKeys, key]))).toContain(error);
});
