/** Client-side encryption, with the system's `age` as the key generator and as an independent reader. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { describe, expect, test, vi } from "vitest";
import { eventually, startCluster, threeNodes, write } from "../../support/cluster-fixture.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { anyRuntime, runtimesFor } from "../../support/tier.ts";
import { noneInCi, variant } from "../../support/variants.ts";
import { StoreServices } from "../runtimes/store-servers.ts";
import { filesOf, restoreDir } from "./replica-directory.ts";
import { restore } from "./restore-command.ts";

const secret = "a secret of the database";
const create = `CREATE TABLE t AS SELECT '${secret}' AS a, randomblob(700000) AS b`;

function newKey() {
  const tempDir = workspace();
  const [identity, recipients] = [join(tempDir, "key.txt"), join(tempDir, "recipients.txt")];
  execFileSync("age-keygen", ["-o", identity], { stdio: "ignore" });
  execFileSync("age-keygen", ["-y", "-o", recipients, identity]);
  return { identity, recipients, flags: ["-backup-recipients", recipients] };
}

/** Both kinds of backup in directories. */
function newBackups() {
  const tempDir = workspace();
  const [dir, plan, url] = [join(tempDir, "replica"), join(tempDir, "backup.json"), `file://${tempDir}/replica`];
  const sub = { dir: tempDir, name: "db.gz.age" };
  writeFileSync(plan, JSON.stringify({ type: "file", interval: "200ms", continue_on_failure: true, sub }));
  const flags = ["-replicate", url, "-replicate-interval", "100ms", "-auto-backup", plan];
  return { dir, url, plan, file: join(tempDir, sub.name), flags };
}

const statusOf = async ({ url }: { readonly url: string }) => (await fetch(`${url}/status`)).json();

/** Waits until this process has uploaded both a snapshot and a scheduled backup. */
const uploaded = (server: ServerProcess) =>
  eventually(async () => {
    expect(server.output).toContain("completed auto upload");
    expect(await (await fetch(`${server.url}/metrics`)).text()).toMatch(/shipping_files_total\{.*level="9"/);
  });

async function backedUp(runtime: "node" | "bun" | "deno") {
  const [key, backups, data] = [newKey(), newBackups(), join(workspace(), "data")];
  const server = await startNode(runtime, data, [...backups.flags, ...key.flags]);
  await post(server.url, "/db/execute", [create]);
  await uploaded(server);
  expect(server.output).toContain(`encrypting backups for ${readFileSync(key.recipients)}`);
  await post(server.url, "/db/execute", ["INSERT INTO t(a) VALUES ('the last row')"]);
  await server.end("SIGTERM");
  return { key, backups, data };
}

describe.skipIf(spawnSync("age", ["--version"]).error)("encrypting backups", () => {
  test.each(runtimesFor("bun"))(
    "age and quolite restore decrypt encrypted scheduled backups and replicas, on %s",
    async (runtime) => {
      const { key, backups } = await backedUp(runtime);
      const decrypt = (path: string) => execFileSync("age", ["--decrypt", "-i", key.identity, path]);
      expect(gunzipSync(decrypt(backups.file)).includes(secret)).toBe(true);
      const plain = workspace();
      for (const file of filesOf(backups.dir)) {
        expect(readFileSync(join(backups.dir, file.key)).includes(secret)).toBe(false);
        mkdirSync(dirname(join(plain, file.key)), { recursive: true });
        writeFileSync(join(plain, file.key), decrypt(join(backups.dir, file.key)));
      }
      const output = join(workspace(), "out.db");
      expect(restore(runtime, "-identity", key.identity, "-o", output, backups.url).status).toBe(0);
      expect(readFileSync(output).includes("the last row")).toBe(true);
      expect(readFileSync(output).equals(await restoreDir(plain))).toBe(true);
      expect(restore(runtime, "-identity", key.identity, "-verify", backups.plan).status).toBe(0);
    },
  );

  variant(
    "restoring an encrypted backup fails without the right key, and a restored node restarts without it",
    async () => {
      const { key, backups } = await backedUp("bun");
      const cases = [
        ["", /the backup is encrypted: pass its private key with -(backup-)?identity FILE/],
        [newKey().identity, /is encrypted for other keys than those in /],
        [key.recipients, /line 1: expected a private key .*, found a public key/],
        ["/none", /open \/none: no such file/],
      ] as const;
      const output = join(workspace(), "out.db");
      for (const [path, message] of cases) {
        const ended = restore("bun", "-identity", path, "-o", output, backups.url);
        expect(ended).toMatchObject({ status: 1, stderr: expect.stringMatching(message) });
      }
      expect(existsSync(output)).toBe(false);
      expect(restore("bun", "-list", backups.url).stdout).toContain("0000000000000002");
      for (const source of [`-restore-from=${backups.url}`, `-auto-restore=${backups.plan}`]) {
        const dir = join(workspace(), "data");
        for (const [path, message] of cases.slice(0, 2)) {
          const server = await ServerProcess.launch({
            runtime: "bun",
            dir,
            flags: [source, `-backup-identity=${path}`],
          });
          expect(await server.ended).toBe(1);
          expect(server.output).toMatch(message);
        }
        for (const path of [key.identity, "/none"]) {
          const server = await startNode("bun", dir, [source, "-backup-identity", path]);
          expect(await post(server.url, "/db/query", ["SELECT a FROM t"])).toContain(secret);
          await server.end("SIGTERM");
        }
      }
    },
  );

  variant("repeated -identity and -backup-identity flags use the keys from all of their files", async () => {
    const [{ key, backups }, other] = [await backedUp("bun"), newKey()];
    const flags = (flag: string, ...paths: string[]) => paths.flatMap((path) => [flag, path]);
    const verify = (...paths: string[]) => restore("bun", ...flags("-identity", ...paths), "-verify", backups.url);
    expect(verify(key.identity, other.identity).status).toBe(0);
    expect(verify(key.identity, other.recipients).stderr).toContain(`${other.recipients}: line 1: expected a private`);
    const identities = flags("-backup-identity", key.identity, other.identity);
    const server = await startNode("bun", join(workspace(), "data"), ["-restore-from", backups.url, ...identities]);
    expect(await post(server.url, "/db/query", ["SELECT a FROM t"])).toContain(secret);
  });

  variant(
    "adding a backup recipient uploads backups that its key can restore, even if the database is idle",
    async () => {
      const [old, next, backups, data] = [newKey(), newKey(), newBackups(), join(workspace(), "data")];
      writeFileSync(next.recipients, readFileSync(old.recipients), { flag: "a" });
      const verify = ({ identity }: typeof old) =>
        [backups.url, backups.plan].map((source) => restore("bun", "-identity", identity, "-verify", source).status);
      const codes = [];
      for (const flags of [[], old.flags, next.flags]) {
        const server = await startNode("bun", data, [...backups.flags, ...flags]);
        if (flags.length === 0) await post(server.url, "/db/execute", [create]);
        await uploaded(server);
        await server.end("SIGTERM");
        codes.push([...verify(old), ...verify(next)].join(""));
      }
      expect(codes).toEqual(["0000", "0011", "0000"]);
    },
  );

  test("a node without -backup-recipients refuses to continue encrypted backups in plaintext", async () => {
    const { backups, data } = await backedUp("bun");
    const stored = () => [filesOf(backups.dir), readFileSync(backups.file, "hex")];
    const before = stored();
    const server = await startNode("bun", data, backups.flags);
    await post(server.url, "/db/execute", ["DELETE FROM t"]);
    const refused = { error: expect.stringContaining("this node has no -backup-recipients") };
    await expect.poll(() => statusOf(server)).toMatchObject({ replication: refused, auto_backups: refused });
    await server.end("SIGTERM");
    expect(stored()).toEqual(before);
  });

  variant("a restored cluster resumes its encrypted replica once it is restarted with -backup-recipients", async () => {
    const [{ key, backups }, data] = [await backedUp("bun"), join(workspace(), "data")];
    const past = new Date(Date.now() - 120_000);
    for (const file of filesOf(backups.dir)) utimesSync(join(backups.dir, file.key), past, past);
    const flags = ["-replicate", backups.url, "-restore-from", backups.url, "-backup-identity", key.identity];
    const server = await startNode("bun", data, flags);
    await expect.poll(() => server.output).toContain("this node has no -backup-recipients");
    await server.end("SIGTERM");
    const again = await startNode("bun", data, [...flags, ...key.flags]);
    await expect.poll(() => statusOf(again)).toMatchObject({ replication: { shipping: true } });
  });

  test("a new leader continues an encrypted replica incrementally, without the private key", async () => {
    const [key, backups] = [newKey(), newBackups()];
    const cluster = await startCluster(threeNodes, [...longRaftTimeouts, ...backups.flags, ...key.flags]);
    const first = await cluster.leader();
    await write(first, create);
    await uploaded(first.server);
    await first.kill();
    const second = await cluster.leader();
    await write(second, "INSERT INTO t(a) VALUES ('after the failover')");
    const output = join(workspace(), "out.db");
    await eventually(() => {
      restore("bun", "-identity", key.identity, "-force", "-o", output, backups.url);
      expect(readFileSync(output).includes("after the failover")).toBe(true);
    });
    expect(second.server.output).not.toContain("shipping the whole database");
  });

  test.for(noneInCi(["s3", "gcs", "ssh"] as const))(
    "a large encrypted backup is uploaded to %s and restored from there",
    async (type, context) => {
      const services = new StoreServices();
      context.onTestFinished(() => services.close());
      const store = await storeOf(type, services);
      if (store === null) return context.skip(`no server for ${type}`);
      const [key, { plan }, data] = [newKey(), newBackups(), join(workspace(), "data")];
      if (store.sub) writeFileSync(plan, JSON.stringify({ type, interval: "200ms", sub: store.sub }));
      const flags = ["-replicate", store.url, "-auto-backup", plan, ...key.flags];
      const server = await startNode(anyRuntime, data, flags);
      await post(server.url, "/db/execute", ["CREATE TABLE t AS SELECT randomblob(9000000) AS a"]);
      await uploaded(server);
      await server.end("SIGTERM");
      const again = await startNode(anyRuntime, data, flags);
      const continued = { replication: { last_txid: 1 }, auto_backups: { last_index: expect.stringMatching(/^[^0]/) } };
      await expect.poll(() => statusOf(again)).toMatchObject(continued);
      expect(again.output).not.toMatch(/completed auto upload|shipping the whole/);
      for (const source of [`-restore-from=${store.url}`, `-auto-restore=${plan}`]) {
        const dir = join(workspace(), "data");
        const keyless = await ServerProcess.launch({ runtime: anyRuntime, dir, flags: [source] });
        expect([await keyless.ended, keyless.output]).toEqual([1, expect.stringContaining("the backup is encrypted")]);
        const restored = await startNode(anyRuntime, dir, [source, "-backup-identity", key.identity]);
        expect(await post(restored.url, "/db/query", ["SELECT length(a) FROM t"])).toContain("[[9000000]]");
      }
    },
  );
});

/** Returns a replica's URL and the `sub` of a scheduled backup, and puts the credentials into the environment. */
async function storeOf(type: "s3" | "gcs" | "ssh", services: StoreServices) {
  const { bucket, s3, gcs, ssh } = await services.open();
  if (type === "s3" && s3 !== null) {
    vi.stubEnv("AWS_ACCESS_KEY_ID", s3.keys.accessKeyId);
    vi.stubEnv("AWS_SECRET_ACCESS_KEY", s3.keys.secretAccessKey);
    return { url: `s3://${bucket}/age?endpoint=${s3.url}`, sub: { endpoint: s3.url, bucket, path: "db" } };
  }
  if (type === "gcs" && gcs !== null) {
    const keyFile = join(workspace(), "account.json");
    writeFileSync(keyFile, gcs.keyFile);
    vi.stubEnv("GOOGLE_APPLICATION_CREDENTIALS", keyFile);
    return { url: `gs://${bucket}/age?endpoint=${gcs.url}`, sub: { endpoint: gcs.url, bucket, name: "db" } };
  }
  if (type !== "ssh" || ssh === null) return null;
  const { user, address, keyPath, hostKey } = ssh;
  return { url: `sftp://${user}@${address}/age?${new URLSearchParams({ keyPath, hostKey })}` };
}
