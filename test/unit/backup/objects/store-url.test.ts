import { hash } from "node:crypto";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { openStoreUrl, type ReplicaPlace } from "../../../../src/core/backup/objects/mod.ts";
import { partBytes } from "../../../../src/core/backup/objects/part-reader.ts";
import { StoreHarness, sized, sourcesOf } from "./store-harness.ts";

const keys = { AWS_ACCESS_KEY_ID: "AK", AWS_SECRET_ACCESS_KEY: "SK" };
const never = new AbortController().signal;

function opened(url: string, harness = new StoreHarness([]), variables: Readonly<Record<string, string>> = keys) {
  const place = openStoreUrl(url, sourcesOf(harness, variables));
  if (!place.ok) throw new Error(place.error);
  return place.value;
}

const ownAndFile = ({ layout }: ReplicaPlace): readonly string[] => [
  layout.ownKey("quolite-cluster"),
  layout.fileKey(2, "N.ltx"),
];

test.each([
  ["s3://b/a/p", "s3://b/a/p", ["a/p/quolite-cluster", "a/p/0002/N.ltx"]],
  ["S3://b//a%20b/./p/?region=r", "s3://b/a b/p", ["a b/p/quolite-cluster", "a b/p/0002/N.ltx"]],
  ["s3://b/p?endpoint=localhost:9000", "http://localhost:9000/b/p", ["p/quolite-cluster", "p/0002/N.ltx"]],
  ["s3://b", "s3://b", ["quolite-cluster", "0002/N.ltx"]],
  ["s3://b/./?region=r", "s3://b", ["quolite-cluster", "0002/N.ltx"]],
  ["gs://b/", "gs://b", ["quolite-cluster", "ltx/2/N.ltx"]],
  ["gs://b/p", "gs://b/p", ["p/quolite-cluster", "p/ltx/2/N.ltx"]],
  ["sftp://u:p%40ss@h:2222/a//b", "sftp://u@h:2222/a/b", ["quolite-cluster", "ltx/2/N.ltx"]],
  ["file:///var/my%20copies/", "file:///var/my copies", ["quolite-cluster", "ltx/2/N.ltx"]],
])("the backup URL %s maps to the expected display name and object keys", (url, name, files) => {
  const place = opened(url);
  expect(place.name).toBe(name);
  expect(ownAndFile(place)).toEqual(files);
});

test.each([
  ["?region=eu-west-1", {}, "https://b.s3.eu-west-1.amazonaws.com/p/x"],
  ["", { AWS_REGION: "r" }, "https://b.s3.r.amazonaws.com/p/x"],
  ["?region=r&force-path-style=true&partSize=5&sign-accept-encoding=false", {}, "https://s3.r.amazonaws.com/b/p/x"],
  ["?endpoint=https://store", {}, "https://store/b/p/x"],
  ["?endpoint=store&forcePathStyle=no", {}, "https://b.store/p/x"],
  ["?endpoint=https://store/storage/v1/s3/", {}, "https://store/storage/v1/s3/b/p/x"],
  ["?endpoint=store/a%2520b&forcePathStyle=false", {}, "https://b.store/a%20b/p/x"],
  ["?endpoint=nas.local/s3", {}, "http://nas.local/s3/b/p/x"],
  ["", { AWS_ENDPOINT_URL_S3: "http://127.0.0.1:9000/s3" }, "http://127.0.0.1:9000/s3/b/p/x"],
  ["", { AWS_ENDPOINT_URL: "http://store:9000" }, "http://store:9000/b/p/x"],
])("s3://b/p%s with %j sends requests to %s", async (query, variables, url) => {
  const harness = new StoreHarness([{}]);
  const { store, layout } = opened(`s3://b/p${query}`, harness, { ...keys, ...variables });
  await store.put(layout.ownKey("x"), new Uint8Array(1), {}, never);
  expect(harness.asked[0]?.line).toBe(`PUT ${url}`);
});

test.each([
  ["b.nyc3.digitaloceanspaces.com/p", "https://nyc3.digitaloceanspaces.com/b/p/x", "nyc3"],
  ["b.c.s3.us-west-004.backblazeb2.com/p", "https://s3.us-west-004.backblazeb2.com/b.c/p/x", "us-west-004"],
  ["b.s3.fr-par.scw.cloud/p", "https://s3.fr-par.scw.cloud/b/p/x", "fr-par"],
  ["b.us-east-2.linodeobjects.com/p?region=r", "https://us-east-2.linodeobjects.com/b/p/x", "r"],
  ["b.s3.filebase.com/p", "https://s3.filebase.com/b/p/x", "us-east-1"],
  ["b.c.br-a-1.storage.c-6.eu-2.aws.neon.tech", "https://br-a-1.storage.c-6.eu-2.aws.neon.tech/b.c/x", "eu-2"],
  ["b.br-a.storage.c.r.aws.neon.tech?endpoint=store", "https://store/b.br-a.storage.c.r.aws.neon.tech/x", "us-east-1"],
  ["b.localhost:9000/p", "http://localhost:9000/b/p/x", "us-east-1"],
  ["b.nyc3.digitaloceanspaces.com/p?endpoint=https://store", "https://store/b/p/x", "nyc3"],
  ["backups.example.com/p", "https://s3.us-east-1.amazonaws.com/backups.example.com/p/x", "us-east-1"],
  ["b.s3.eu-west-1.amazonaws.com/p", "https://b.s3.eu-west-1.amazonaws.com/p/x", "eu-west-1"],
  ["b.s3.eu-west-1.amazonaws.com/p?region=r", "https://b.s3.r.amazonaws.com/p/x", "r"],
  ["b.c.s3.amazonaws.com/p", "https://s3.us-east-1.amazonaws.com/b.c/p/x", "us-east-1"],
  ["b.minio.example:443/p", "https://minio.example:443/b/p/x", "us-east-1"],
  ["b.minio.local:443/p", "https://minio.local:443/b/p/x", "us-east-1"],
  ["b.minio:9000/p", "http://minio:9000/b/p/x", "us-east-1"],
  ["b.minio.ns.svc:9000/p?region=r", "http://minio.ns.svc:9000/b/p/x", "r"],
  ["b.127.0.0.1:9000/p", "http://127.0.0.1:9000/b/p/x", "us-east-1"],
  ["b.minio:9000/p?endpoint=https://store", "https://store/b/p/x", "us-east-1"],
  ["b.c.localhost:9000/p", "http://localhost:9000/b.c/p/x", "us-east-1"],
  ["b.minio/p", "https://s3.us-east-1.amazonaws.com/b.minio/p/x", "us-east-1"],
  ["b/p?region=cn-north-1", "https://b.s3.cn-north-1.amazonaws.com.cn/p/x", "cn-north-1"],
])("the backup URL s3://%s sends requests to %s", async (rest, url, region) => {
  const harness = new StoreHarness([{}]);
  const { store, layout } = opened(`s3://${rest}`, harness);
  await store.put(layout.ownKey("x"), new Uint8Array(1), {}, never);
  expect(harness.asked[0]?.line).toBe(`PUT ${url}`);
  expect(harness.asked[0]?.headers.authorization).toContain(`/${region}/s3/`);
});

test.each([
  ["s3://nyc3.digitaloceanspaces.com/b/p", "the URL needs a bucket: s3://BUCKET.nyc3.digitaloceanspaces.com/PREFIX"],
  ["/backups", "the URL must be s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, file:///DIR or sftp://USER@HOST/DIR"],
  ["abs://c/p", "the URL must be s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, file:///DIR or sftp://USER@HOST/DIR"],
  ["s3://b?ca-file=/none.pem", "caFile: open /none.pem: no such file or directory"],
  ["s3://b?put-object-content-md5=x", 'putObjectContentMD5 must be true or false, not "x"'],
  ["s3:///p", '"bucket" is missing'],
  ["s3://b/p%zz", "invalid URL (it must be s3://BUCKET/PREFIX, with special characters as %XX)"],
  ["s3://b/p#x", "invalid URL (it must be s3://BUCKET/PREFIX, with special characters as %XX)"],
  ["s3://AK:SK@b/p", "a URL s3://BUCKET/PREFIX must have no user, password or port"],
  [
    "s3://b/p?regoin=x",
    'unknown parameter "regoin" in the URL (known: endpoint, region, forcePathStyle, caFile, skipVerify, storageClass, sse, sseKmsKeyId, putObjectContentMD5)',
  ],
  [
    "s3://b.storage.example.com:9000/p",
    "storage.example.com may be a public host, so the URL must say whether to encrypt the connection: s3://BUCKET/PREFIX?endpoint=https://HOST:PORT, or the same with http://",
  ],
  ["s3://b/p?sse=kms", 'server-side encryption must be AES256, aws:kms or aws:kms:dsse, not "kms"'],
  [
    "s3://b/p?sse=AES256&sseKmsKeyId=k",
    "a KMS key ID needs the server-side encryption aws:kms or aws:kms:dsse, not AES256",
  ],
  ["s3://b/p?sseKmsKeyId=a%0Ab", "the KMS key ID must be an ID, alias or ARN in ASCII, without spaces"],
  ["s3://b/p?forcePathStyle=maybe", 'forcePathStyle must be true or false, not "maybe"'],
  [
    "s3://b/p?endpoint=http://AK:SK@h",
    "invalid endpoint: http://h (must be https://HOST[:PORT][/PATH], with special characters as %XX)",
  ],
  ["s3://b/a%2F..%2Fp", "invalid prefix: a/../p (must have no parts . and ..)"],
  ["file://dir/x", "a directory's URL must be file:///DIR with an absolute path"],
  ["s3://b:9000/p", "a URL s3://BUCKET/PREFIX must have no user, password or port"],
  ["s3://127.0.0.1:9000/b/p", "a URL s3://BUCKET/PREFIX must have no user, password or port"],
  ["s3://b.s3.amazonaws.com:443/p", "a URL s3://BUCKET/PREFIX must have no user, password or port"],
  ["s3://b/p?skipVerify=maybe", 'skipVerify must be true or false, not "maybe"'],
  [
    "s3://b/p?storageClass=GLACIER",
    'storageClass must be one that can be read at once, such as STANDARD_IA, not "GLACIER"',
  ],
  ["sftp://h/p", "an SSH server's URL must be sftp://USER@HOST/DIR"],
  ["sftp://u:secret#x@h/p", "invalid URL (it must be sftp://USER@HOST/DIR, with special characters as %XX)"],
  ["file:///", "a directory's URL must be file:///DIR with an absolute path"],
])("the invalid backup URL %s is rejected with a specific error", (url, error) => {
  expect(openStoreUrl(url, sourcesOf(new StoreHarness([])))).toEqual({ ok: false, error });
});

test.each([
  [{}, "L"],
  [{ AWS_ACCESS_KEY_ID: "" }, "L"],
  [{ AWS_ACCESS_KEY_ID: "A" }, "A"],
])("LITESTREAM_ACCESS_KEY_ID is used only if the environment %j has no AWS access key", async (variables, id) => {
  const harness = new StoreHarness([{}]);
  const own = { LITESTREAM_ACCESS_KEY_ID: "L", LITESTREAM_SECRET_ACCESS_KEY: "S" };
  await opened("s3://b/p", harness, { ...own, ...variables }).store.head("x", never);
  expect(harness.asked[0]?.headers.authorization).toContain(`Credential=${id}/`);
});

test("a password in a backup URL never appears in an error message or a display name", async () => {
  const secret = "tiger";
  const part = fc.constantFrom("", "/", "?", "#", "@", ":", "%", "%zz", "12", " ", "&", "=");
  await fc.assert(
    fc.property(fc.constantFrom("sftp", "s3", "file"), part, part, (scheme, before, after) => {
      const place = openStoreUrl(`${scheme}://u:${before}${secret}${after}@h/d`, sourcesOf(new StoreHarness([])));
      expect(place.ok ? place.value.name : place.error).not.toContain(secret);
    }),
    { numRuns: 500 },
  );
});

test.each([
  ["", []],
  ["sse=AES256", ["AES256"]],
  ["sse=aws:kms", ["aws:kms"]],
  ["sse=aws:kms&sseKmsKeyId=alias/k", ["aws:kms", "alias/k"]],
  ["sse=aws:kms:dsse&sseKmsKeyId=k", ["aws:kms:dsse", "k"]],
  ["sse-kms-key-id=k", ["aws:kms", "k"]],
  ["storageClass=GLACIER_IR", ["GLACIER_IR"]],
  ["storage-class=STANDARD_IA&sse=AES256", ["AES256", "STANDARD_IA"]],
])("with ?%s in an S3 URL, only requests that create an object send the header values %j", async (query, values) => {
  const begun = { body: "<UploadId>u</UploadId>" };
  const harness = new StoreHarness([{}, begun, {}, {}, {}, sized(9_000_000), {}, begun, {}, { status: 412 }, {}, {}]);
  const { store } = opened(`s3://b/p?${query}`, harness);
  await store.put("small", new Uint8Array(1), {}, never);
  await store.put("large", new Blob([new Uint8Array(9_000_000)]).stream(), {}, never);
  await store.conditionError?.("probe", never);
  await store.head("small", never);
  expect(harness.isOver).toBe(true);
  for (const { line, headers } of harness.asked) {
    const sent = Object.entries(headers).flatMap(([name, value]) => (/encryption|class/.test(name) ? [value] : []));
    expect(sent, line).toEqual(/^PUT [^?]*$|\?uploads/.test(line) ? values : []);
  }
});

test.each([
  [
    "http",
    ["localhost", "LOCALHOST:9000", "s3.localhost", "127.0.0.1:9000", "10.1.2.3/s3", "172.31.0.1", "192.168.0.1"],
  ],
  ["https", ["10.storage.example", "localhost-s3.example", "localhost.example", "127.0.0.1.example", "192.168.1.1x"]],
  ["https", ["172.16.example", "172.32.0.1", "010.0.0.1", "nas.local.example", "example/nas.local", "notlocalhost"]],
])("an endpoint without a scheme gets %s if it is one of %j", (scheme, endpoints) => {
  for (const endpoint of endpoints)
    expect(opened(`s3://b/p?endpoint=${endpoint}`).name).toBe(`${scheme}://${endpoint}/b/p`);
});

test.each([true, false])("putObjectContentMD5=%s decides whether objects and parts have that header", async (isSet) => {
  const harness = new StoreHarness([{}, { body: "<UploadId>u</UploadId>" }, {}, {}, {}, sized(partBytes + 1)]);
  const { store } = opened(`s3://b?putObjectContentMD5=${isSet}`, harness);
  await store.put("small", Uint8Array.of(7), {}, never);
  await store.put("large", new Blob([new Uint8Array(partBytes + 1)]).stream(), {}, never);
  const bodies = [Uint8Array.of(7), new Uint8Array(partBytes), new Uint8Array(1)];
  const sums = harness.asked.flatMap(({ headers }) => headers["content-md5"] ?? []);
  expect(sums).toEqual(isSet ? bodies.map((body) => hash("md5", body, "base64")) : []);
});
