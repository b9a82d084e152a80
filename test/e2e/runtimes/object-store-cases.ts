import { strict as assert } from "node:assert";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import {
  FileStore,
  GcsStore,
  GoogleCredentials,
  type ObjectInfo,
  type ObjectStore,
  openStoreUrl,
  parseServiceAccount,
  S3Store,
  type StorePorts,
} from "../../../src/core/backup/objects/mod.ts";
import { blockingFiles, type RuntimePorts, ThreadFiles } from "../../../src/core/ports/mod.ts";
import type { SshAccount } from "./ssh-servers.ts";
import { checkSignatures, type StoreServers } from "./store-servers.ts";
import type { Cases } from "./verdicts.ts";

const never = new AbortController().signal;
const bytesOf = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text);

/** Generates a stream of `sizeBytes` in chunks of odd sizes. `breaksAt`: errors at this byte. */
function source(sizeBytes: number, breaksAt = Number.POSITIVE_INFINITY) {
  const hash = createHash("sha256");
  let madeBytes = 0;
  const stream = new ReadableStream<Uint8Array>(
    {
      pull(controller) {
        if (madeBytes >= breaksAt) return controller.error(new Error("the source broke off"));
        if (madeBytes === sizeBytes) return controller.close();
        const chunk = new Uint8Array(Math.min(99_991, sizeBytes - madeBytes)).fill(madeBytes % 251);
        madeBytes += chunk.length;
        hash.update(chunk);
        controller.enqueue(chunk);
      },
    },
    { highWaterMark: 0 },
  );
  return { stream, hash };
}

async function read(body: ReadableStream<Uint8Array> | null): Promise<Uint8Array | null> {
  return body === null ? null : new Uint8Array(await new Response(body).arrayBuffer());
}

const textOf = async (body: ReadableStream<Uint8Array> | null): Promise<string | null> => {
  const bytes = await read(body);
  return bytes === null ? null : new TextDecoder().decode(bytes);
};

async function listed(objects: AsyncIterable<ObjectInfo>): Promise<readonly ObjectInfo[]> {
  const list: ObjectInfo[] = [];
  for await (const object of objects) list.push(object);
  return list;
}

const keysOf = async (objects: AsyncIterable<ObjectInfo>): Promise<readonly string[]> =>
  (await listed(objects)).map(({ key }) => key);

/** Returns the cases that hold for every store. `dir`: prefix for this run's objects, with a final slash. */
function casesOf(name: "directory" | "S3" | "GCS" | "SFTP", store: ObjectStore, dir: string): Cases {
  const hasMetadata = name === "S3" || name === "GCS";
  const key = (rest: string): string => `${dir}${rest}`;
  const cases: Cases = {
    "put stores an object, head describes it, and get reads all of it or a range": async () => {
      const named = key("a b+c&d=ü('!*).txt");
      const beganMs = Date.now();
      assert.equal(await store.head(named, never), null);
      assert.equal(await store.get(named, null, never), null);
      const metadata = { "rqlite-auto-backup-id": "42" };
      assert.equal(await store.put(named, bytesOf("hello world"), { metadata }, never), "stored");
      const head = await store.head(named, never);
      assert.equal(head?.sizeBytes, 11);
      assert.ok(Math.abs((head?.modifiedMs ?? 0) - beganMs) < 60_000);
      if (hasMetadata) assert.equal(head?.metadata.get("rqlite-auto-backup-id"), "42");
      assert.equal(await textOf(await store.get(named, null, never)), "hello world");
      assert.equal(await textOf(await store.get(named, { from: 6, to: null }, never)), "world");
      assert.equal(await textOf(await store.get(named, { from: 4, to: 7 }, never)), "o w");
      assert.equal(await store.put(named, bytesOf(""), {}, never), "stored");
      assert.equal(await textOf(await store.get(named, null, never)), "");
    },
    "put keeps the modification time that the caller gives": async () => {
      const timeMs = Date.UTC(2026, 0, 1) + (name === "SFTP" ? 0 : 123);
      for (const body of [bytesOf("x"), source(9_000_000).stream]) {
        await store.put(key("t/old"), body, { timeMs }, never);
        assert.equal((await store.head(key("t/old"), never))?.modifiedMs, timeMs);
      }
      const [object] = await listed(store.list(key("t/"), null, never));
      if (name !== "S3") assert.equal(object?.modifiedMs, timeMs);
    },
    "put with ifAbsent doesn't overwrite an existing object": async () => {
      const once = { ifAbsent: true };
      assert.equal(await store.put(key("once"), bytesOf("first"), once, never), "stored");
      assert.equal(await store.put(key("once"), bytesOf("second"), once, never), "exists");
      // fake-gcs-server ignores the condition for uploads in parts.
      if (name !== "GCS") assert.equal(await store.put(key("once"), source(9_000_000).stream, once, never), "exists");
      assert.equal(await textOf(await store.get(key("once"), null, never)), "first");
    },
    "put uploads a large stream in several parts": async () => {
      for (const sizeBytes of [8 * 1024 * 1024, 9_000_000]) {
        const { stream, hash } = source(sizeBytes);
        assert.equal(await store.put(key("big"), stream, {}, never), "stored");
        const bytes = await read(await store.get(key("big"), null, never));
        assert.equal(bytes?.length, sizeBytes);
        assert.equal(createHash("sha256").update(bytes).digest("hex"), hash.digest("hex"));
      }
    },
    "put stores nothing if its source stream fails": async () => {
      for (const breaksAt of [1_000_000, 8_900_000])
        await assert.rejects(store.put(key("broken"), source(9_000_000, breaksAt).stream, {}, never), /broke off/);
      assert.equal(await store.head(key("broken"), never), null);
      assert.deepEqual(await keysOf(store.list(key("bro"), null, never)), []);
    },
    "list returns one directory's keys in order, and remove deletes them": async () => {
      const names = ["l/2", "l/1 &<", "l/3", "l/3/deeper", "l2"].map(key);
      // A file system can't have a file and a directory with the same name.
      const stored = hasMetadata ? names : names.filter((one) => !one.endsWith("deeper"));
      for (const one of stored) await store.put(one, bytesOf(one), {}, never);
      assert.deepEqual(await keysOf(store.list(key("l/"), null, never)), ["l/1 &<", "l/2", "l/3"].map(key));
      assert.deepEqual(await keysOf(store.list(key("l/"), key("l/2"), never)), [key("l/3")]);
      assert.deepEqual(await keysOf(store.list(key("nothing/"), null, never)), []);
      assert.equal(await store.hasDir(key("l"), never), true);
      assert.equal(await store.hasDir(key("nothing"), never), false);
      await store.remove([...stored, key("l/missing")], never);
      assert.deepEqual(await keysOf(store.list(key("l/"), null, never)), []);
    },
  };
  return Object.fromEntries(Object.entries(cases).map(([title, run]) => [`${name}: ${title}`, run]));
}

/** Returns the cases for one runtime's ports, against real servers. */
export function objectStoreCases(ports: RuntimePorts, dir: string, { bucket, s3, gcs, ssh }: StoreServers): Cases {
  const prefix = `${Math.random()}/`;
  return {
    ...casesOf("directory", new FileStore(new ThreadFiles(ports).files, ports, dir), prefix),
    ...(s3 === null ? {} : s3Cases(ports, bucket, s3, prefix)),
    ...(gcs === null ? {} : gcsCases(ports, bucket, gcs, prefix)),
    ...(ssh === null ? {} : sftpCases(ports, dir, ssh, prefix)),
  };
}

function s3Cases(
  ports: StorePorts,
  own: string,
  { url, keys }: NonNullable<StoreServers["s3"]>,
  prefix: string,
): Cases {
  const storeOf = (bucket: string, secretAccessKey = keys.secretAccessKey): S3Store => {
    const credentials = { current: () => Promise.resolve({ ...keys, secretAccessKey }), forget: () => undefined };
    return new S3Store(ports, { bucket, region: "us-east-1", endpoint: url, forcePathStyle: true, credentials });
  };
  const put = (store: S3Store): Promise<unknown> => store.put("x", bytesOf("x"), {}, never);
  return {
    ...casesOf("S3", storeOf(own), prefix),
    "S3: errors report a wrong signature and a missing bucket": async () => {
      await checkSignatures(url, true);
      await put(storeOf(own));
      await assert.rejects(put(storeOf(own, "wrong")), /SignatureDoesNotMatch/);
      await checkSignatures(url, false);
      await assert.rejects(put(storeOf("missing")), /bucket does not exist.*NoSuchBucket/);
      await assert.rejects(storeOf("missing").get("x", null, never), /NoSuchBucket/);
    },
  };
}

function gcsCases(
  ports: StorePorts,
  own: string,
  { url, keyFile }: NonNullable<StoreServers["gcs"]>,
  prefix: string,
): Cases {
  const account = parseServiceAccount(keyFile);
  if (!account.ok) throw new Error(account.error);
  const nowhere = { tokens: "http://127.0.0.1:9", metadata: "http://127.0.0.1:9" };
  const storeOf = (bucket: string): GcsStore =>
    new GcsStore(ports, { bucket, endpoint: url, credentials: new GoogleCredentials(ports, account.value, nowhere) });
  return {
    ...casesOf("GCS", storeOf(own), prefix),
    "GCS: an upload to a missing bucket fails with the status": async () => {
      await assert.rejects(storeOf("missing").put("x", bytesOf("x"), {}, never), /POST missing: .*status 404/);
    },
  };
}

/** `tempDir`: directory for the file `known_hosts`. */
function sftpCases(ports: RuntimePorts, tempDir: string, account: SshAccount, prefix: string): Cases {
  const { user, address, cutAddress, passwordAddress, keyPath, hostKey, otherHostKeyPath, pkcs8KeyPath } = account;
  const nowhere = "http://127.0.0.1:9";
  const env = (name: string): string | undefined => (name === "HOME" ? tempDir : undefined);
  const storeAt = (login: string, query: Readonly<Record<string, string>>): ObjectStore => {
    const place = openStoreUrl(`sftp://${login}/replicas?${new URLSearchParams(query)}`, {
      ports,
      os: ports.process.os,
      sftp: ports.sftp,
      files: ports.files,
      dirs: blockingFiles(ports.files),
      env,
      findAwsKeys: () => Promise.reject(new Error("SFTP needs no AWS keys")),
      google: { tokens: nowhere, metadata: nowhere },
    });
    if (!place.ok) throw new Error(place.error);
    return place.value.store;
  };
  const own = `${user}@${address}`;
  return {
    ...casesOf("SFTP", storeAt(own, { keyPath, hostKey }), prefix),
    "SFTP: uploads and downloads resume after dropped connections": async () => {
      const cut = storeAt(`${user}@${cutAddress}`, { keyPath, hostKey });
      const { stream, hash } = source(9_000_000);
      assert.equal(await cut.put(`${prefix}cut`, stream, { ifAbsent: true }, never), "stored");
      const bytes = await read(await cut.get(`${prefix}cut`, null, never));
      assert.equal(
        createHash("sha256")
          .update(bytes ?? "")
          .digest("hex"),
        hash.digest("hex"),
      );
    },
    "SFTP: an unknown or changed host key is rejected, and the error gives the line for known_hosts": async () => {
      const file = `${tempDir}/.ssh/known_hosts`;
      await mkdir(`${tempDir}/.ssh`);
      const head = (query: Readonly<Record<string, string>>): Promise<unknown> =>
        storeAt(own, { keyPath, ...query }).head("x", never);
      const refusal = await head({}).catch((error: unknown) => String(error));
      const [, line = ""] = /add this line to .*known_hosts: (.*)$/.exec(String(refusal)) ?? [];
      await writeFile(file, `${line}\n`);
      assert.equal(await head({}), null);
      await writeFile(file, `${line.slice(0, -8)}AAAAAAAA\n`);
      await assert.rejects(head({}), /has another host key than in/);
      await assert.rejects(head({ hostKey: "SHA256:other" }), /has the host key SHA256:.*, and not that of the URL/);
    },
    "SFTP: the store logs in with a password, and reports a wrong one": async () => {
      const head = (password: string): Promise<unknown> =>
        storeAt(`backup:${encodeURIComponent(password)}@${passwordAddress}`, { hostKey }).head("x", never);
      assert.equal(await head("p@ss/word"), null);
      await assert.rejects(head("wrong"), /refuses the login of backup$/);
    },
    "SFTP: the store trusts any host key that the URL names, and logs in with a key in PKCS#8": async () => {
      const listed = execFileSync("ssh-keygen", ["-lf", otherHostKeyPath], { encoding: "utf8" });
      for (const form of [listed, hostKey, await readFile(otherHostKeyPath, "utf8")])
        assert.equal(await storeAt(own, { keyPath: pkcs8KeyPath, hostKey: form }).head("x", never), null);
    },
    "SFTP: errors report a rejected private key, and a missing or unreadable key file": async () => {
      const otherKey = `${tempDir}/other`;
      execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", otherKey]);
      await assert.rejects(storeAt(own, { hostKey, keyPath: otherKey }).head("x", never), /refuses the login of/);
      await assert.rejects(storeAt(own, { hostKey, keyPath: `${tempDir}/none` }).head("x", never), /no such file/);
      const head = (login: string, path: string): Promise<unknown> =>
        storeAt(login, { hostKey, keyPath: path }).head("x", never);
      await assert.rejects(head(own, `${keyPath}.pub`), /: can't read the key \S+user.pub: .* found a public key$/);
      await writeFile(otherKey, "text");
      await assert.rejects(
        head(`backup:wrong@${passwordAddress}`, otherKey),
        /refuses the login of backup; can't read/,
      );
    },
  };
}
