import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { markBackup, setJournalVersion } from "../../../src/core/storage/work/database-header.ts";
import { eventually } from "../../support/cluster-fixture.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { anyRuntime, runtimesFor } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";
import { SshServers } from "../runtimes/ssh-servers.ts";
import { type StoreServers, StoreServices } from "../runtimes/store-servers.ts";
import { filesOf, restoreDir } from "./replica-directory.ts";
import { restore } from "./restore-command.ts";

const fast = ["-replicate-interval", "100ms"];

async function backupOf(url: string): Promise<Buffer> {
  return Buffer.from(await (await fetch(`${url}/db/backup`)).arrayBuffer());
}

/** A backup's header marks it as a complete file that may be opened in WAL mode. */
function asBackup(database: Buffer): Buffer {
  setJournalVersion(database, 2);
  markBackup(database);
  return database;
}

const statusOf = async (url: string) => (await fetch(`${url}/status?key=replication`)).json();

test.each(runtimesFor("bun"))(
  "-replicate ships every change to a directory, from which the database can be restored, on %s",
  async (runtime) => {
    const dir = join(workspace(), "replica");
    const server = await startNode(runtime, undefined, ["-replicate", `file://${dir}`, ...fast]);
    const { url } = server;
    await post(url, "/db/execute", ["CREATE TABLE t (id INTEGER PRIMARY KEY, a BLOB)"]);
    await eventually(async () => expect(await statusOf(url)).toMatchObject({ shipping: true }));
    for (let nth = 0; nth < 5; nth++) {
      await post(url, "/db/execute", [
        "INSERT INTO t(a) SELECT randomblob(3000) FROM json_each('[1,2,3,4,5,6,7,8,9]')",
      ]);
      await eventually(async () => expect(await statusOf(url)).not.toHaveProperty("lacks_since"));
    }
    await post(url, "/db/execute", ["DELETE FROM t WHERE id > 20"]);
    await post(url, "/db/execute", ["VACUUM"]);
    const backup = await backupOf(url);
    await server.end("SIGTERM");
    expect(asBackup(await restoreDir(dir)).equals(backup)).toBe(true);
    expect(filesOf(dir).filter(({ level }) => level === 0).length).toBeGreaterThan(5);
  },
);

test.each([
  ["s3://bucket?ca-file=/missing.pem", "caFile: open /missing.pem: no such file or directory"],
  ["ftp://host/folder", "the URL must be s3://BUCKET/PREFIX"],
])("a node refuses to start with the invalid -replicate URL %s", async (url, message) => {
  const dir = join(workspace(), "data");
  const server = await ServerProcess.launch({ runtime: "node", dir, flags: ["-replicate", url] });
  expect(await server.ended).toBe(1);
  expect(server.output).toContain(`failed to start replicating: ${message}`);
});

test("-replicate ships changes over SFTP, and quolite restore reads them back", async ({ skip, onTestFinished }) => {
  const servers = new SshServers();
  onTestFinished(() => servers.close());
  const account = await servers.open();
  if (account === null) return skip("no SSH server");
  const { user, address, keyPath, hostKey } = account;
  const place = `sftp://${user}@${address}/prod?${new URLSearchParams({ keyPath, hostKey })}`;
  const server = await startNode(anyRuntime, undefined, ["-replicate", place, ...fast]);
  await post(server.url, "/db/execute", ["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]);
  const backup = await backupOf(server.url);
  await server.end("SIGTERM");
  const output = join(workspace(), "out.db");
  expect(restore(anyRuntime, "-o", output, place).status).toBe(0);
  expect(asBackup(readFileSync(output)).equals(backup)).toBe(true);
});

describe("continuous backups to S3", () => {
  const services = new StoreServices();
  let s3: StoreServers["s3"];
  beforeAll(async () => {
    s3 = await services.openS3();
  }, 300_000);
  afterAll(() => services.close());

  variant(
    "scheduled backups and replicas use S3 server-side encryption, also for multipart uploads",
    async ({ skip }) => {
      if (s3 === null) return skip("no S3 server");
      const [endpoint, bucket] = [s3.url, "backups"];
      vi.stubEnv("AWS_ACCESS_KEY_ID", s3.keys.accessKeyId);
      vi.stubEnv("AWS_SECRET_ACCESS_KEY", s3.keys.secretAccessKey);
      const sub = { endpoint, bucket, path: "sse/db", sse: "aws:kms", sse_kms_key_id: "alias/backups" };
      const file = join(workspace(), "backup.json");
      writeFileSync(file, JSON.stringify({ type: "s3", interval: "200ms", sub }));
      const replica = `s3://${bucket}/sse/replica?endpoint=${endpoint}&sse=AES256`;
      const server = await startNode("bun", undefined, ["-auto-backup", file, "-replicate", replica]);
      await post(server.url, "/db/execute", ["CREATE TABLE t AS SELECT randomblob(10000000) AS a"]);
      const authorization = `AWS4-HMAC-SHA256 Credential=${s3.keys.accessKeyId}/20260101/us-east-1/s3/aws4_request`;
      const headersOf = async (key: string): Promise<object> => {
        const { headers } = await fetch(`${endpoint}/${bucket}/sse/${key}`, {
          method: "HEAD",
          headers: { authorization },
        });
        return Object.fromEntries(headers);
      };
      const [sse, etag] = ["x-amz-server-side-encryption", expect.stringMatching(/-2"$/)];
      await eventually(async () => {
        expect(await headersOf("db")).toMatchObject({
          etag,
          [sse]: "aws:kms",
          [`${sse}-aws-kms-key-id`]: "alias/backups",
        });
        const snapshot = "replica/0009/0000000000000001-0000000000000001.ltx";
        expect(await headersOf(snapshot)).toMatchObject({ etag, [sse]: "AES256" });
      });
      expect(await headersOf("replica/quolite-cluster")).toMatchObject({ [sse]: "AES256" });
      for (const source of [file, replica])
        expect(restore(anyRuntime, "-verify", source)).toMatchObject({
          status: 0,
          stdout: expect.stringMatching(/age \d+s/),
        });
    },
  );

  test("-replicate ships changes to S3 in the layout and with the timestamps that Litestream expects", async ({
    skip,
  }) => {
    if (s3 === null) return skip("no S3 server");
    const { url: endpoint, keys } = s3;
    vi.stubEnv("AWS_ACCESS_KEY_ID", keys.accessKeyId);
    vi.stubEnv("AWS_SECRET_ACCESS_KEY", keys.secretAccessKey);
    const server = await startNode(anyRuntime, undefined, [
      "-replicate",
      `s3://backups/prod?endpoint=${endpoint}`,
      ...fast,
    ]);
    for (const statement of ["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)"]) {
      await post(server.url, "/db/execute", [statement]);
      await eventually(async () => expect(await statusOf(server.url)).not.toHaveProperty("lacks_since"));
    }
    const backup = await backupOf(server.url);
    await server.end("SIGTERM");
    const output = join(workspace(), "out.db");
    expect(restore(anyRuntime, "-o", output, `s3://backups/prod?endpoint=${endpoint}`).status).toBe(0);
    expect(asBackup(readFileSync(output)).equals(backup)).toBe(true);

    const authorization = `AWS4-HMAC-SHA256 Credential=${keys.accessKeyId}/20260101/us-east-1/s3/aws4_request`;
    const ask = (target: string): Promise<Response> =>
      fetch(`${endpoint}/backups${target}`, { headers: { authorization } });
    const dir = join(workspace(), "replica");
    const listed = await (await ask("?list-type=2&prefix=prod/00")).text();
    for (const [, level, name] of listed.matchAll(/<Key>prod\/000(\d)\/(.*?)<\/Key>/g)) {
      const file = await ask(`/prod/000${level}/${name}`);
      expect(Date.parse(file.headers.get("x-amz-meta-litestream-timestamp") ?? "")).toBeGreaterThan(
        Date.now() - 600_000,
      );
      mkdirSync(join(dir, `ltx/${level}`), { recursive: true });
      writeFileSync(join(dir, `ltx/${level}/${name}`), Buffer.from(await file.arrayBuffer()));
    }
    expect(asBackup(await restoreDir(dir)).equals(backup)).toBe(true);
  });
});

test.each(runtimesFor("deno"))(
  "a replica directory that hangs blocks neither writes nor shutdown, on %s",
  async (runtime) => {
    const dir = join(workspace(), "replica");
    mkdirSync(join(dir, "ltx/0"), { recursive: true });
    // Opening it blocks until there is a writer.
    execFileSync("mkfifo", [join(dir, "ltx/0/0000000000000001-0000000000000001.ltx")]);
    const server = await startNode(runtime, undefined, ["-replicate", `file://${dir}`, ...fast]);
    expect(await post(server.url, "/db/execute", ["CREATE TABLE t (a)"])).toBe('{"results":[{}]}');
    expect(await post(server.url, "/db/execute", ["INSERT INTO t VALUES(1)"])).toContain('"rows_affected":1');
    // Node's process waits for its thread, so the test's end kills it.
    server.end("SIGTERM");
    await eventually(() => expect(server.output).toContain("quolite server stopped"));
  },
);
