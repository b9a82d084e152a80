import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/free-port.ts";
import { pem } from "../../support/pem.ts";
import { open } from "../../support/this-runtime.ts";

const patiently = { timeout: 20_000 };

function temporaryDir(): string {
  const dir = mkdtempSync(join(tmpdir(), "quolite-monitoring-"));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

test.for([0, 1])(
  "the expiry's metric and warning follow the certificate in use, with %i serving threads",
  async (httpThreads) => {
    const dir = temporaryDir();
    const cert = join(dir, "cert.pem");
    const key = join(dir, "key.pem");
    writeFileSync(cert, pem("node"));
    writeFileSync(key, pem("node-key"));
    const lines: string[] = [];
    const addresses = { httpAddr: `127.0.0.1:${await freePort()}`, raftAddr: `127.0.0.1:${await freePort()}` };
    const tls = { httpCert: cert, httpKey: key, nodeCert: cert, nodeKey: key };
    const db = await open({ memory: true, ...addresses, ...tls, httpThreads, log: (line) => lines.push(line) });
    onTestFinished(() => db.close());
    const logged = (text: string): string[] => lines.filter((line) => line.includes(text));
    async function expectExpiryOf(name: string): Promise<void> {
      const seconds = Date.parse(new X509Certificate(pem(name)).validTo) / 1000;
      const series = (await (await db.fetch("/metrics")).text()).match(/(?<=^quolite_certificate_expiry_seconds).*/gm);
      expect(series?.sort()).toEqual([`{flag="http-cert"} ${seconds}`, `{flag="node-cert"} ${seconds}`]);
    }

    writeFileSync(cert, pem("expired"));
    await expect.poll(() => logged("failed to reload").length, patiently).toBeGreaterThan(1);
    await expectExpiryOf("node");
    expect(logged("[tls]")).toEqual([]);
    writeFileSync(key, pem("expired-key"));
    await expect.poll(() => logged("-cert expired at"), patiently).toHaveLength(2);
    await expectExpiryOf("expired");
  },
);

test.for(["memory", "disk"])("each tenant at its quota is logged once, in %s", async (place) => {
  const lines: string[] = [];
  const db = await open({
    ...(place === "disk" ? { dir: temporaryDir() } : { memory: true }),
    log: (line) => lines.push(line),
  });
  onTestFinished(() => db.close());
  const insert = "INSERT INTO t VALUES(zeroblob(?))";
  const names = ["plain", "interactive"];
  for (const name of names) {
    const tenant = await db.databases.create(name, { limits: { bytesMax: 65_536 } });
    await tenant.exec("CREATE TABLE t(a)");
    const write = (bytes: number) =>
      name === "plain" ? tenant.execute(insert, bytes) : tenant.transaction((tx) => tx.execute(insert, bytes));
    for (let row = 0; row < 10; row++) await write(1);
    expect(lines.join()).not.toContain(`${name} has reached`);
    for (let tries = 0; tries < 3; tries++) await expect(write(100_000)).rejects.toThrow("full");
  }
  expect(lines.filter((line) => line.startsWith("[quota]"))).toEqual(
    names.map((name) => expect.stringContaining(`database ${name} has reached its quota of 65536 bytes`)),
  );
});
