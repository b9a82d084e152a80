/** Settings of Litestream, against an S3 server with an untrusted certificate. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { workspace } from "../../support/node-fixture.ts";
import { commandFor } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";

test.each(runtimesFor("bun"))(
  "quolite restore honours an S3 endpoint's path, caFile, skipVerify and Litestream's key variables, on %s",
  async (runtime) => {
    const pathOf = (name: string): string => join(import.meta.dirname, `../../fixtures/tls/${name}.pem`);
    const pem = (name: string): Buffer => readFileSync(pathOf(name));
    const asked = new Set<string>();
    const server = createServer({ cert: pem("node"), key: pem("node-key") }, ({ url = "", headers }, response) => {
      asked.add(`${url.split("?")[0]} ${/Credential=(\w+)/.exec(headers.authorization ?? "")?.[1]}`);
      response.statusCode = url.startsWith("/locked") ? 403 : 200;
      response.end(url.startsWith("/s3") ? "<ListBucketResult></ListBucketResult>" : "<html>Welcome</html>");
    }).listen(0, "127.0.0.1");
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const tempDir = workspace();
    const keys = { LITESTREAM_ACCESS_KEY_ID: "mine", LITESTREAM_SECRET_ACCESS_KEY: "secret" };
    const env = { ...process.env, ...keys, HOME: tempDir };
    const [program = "", ...before] = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
    const restore = (rest: string) => {
      const url = `s3://b/p?endpoint=https://127.0.0.1:${(server.address() as AddressInfo).port}${rest}`;
      const args = [...before, "restore", "-if-replica-exists", "-o", `${tempDir}/db`, url];
      return new Promise((resolve) => {
        execFile(program, args, { env }, (error, out, errors) => resolve(`${error?.code ?? 0} ${out}${errors}`));
      });
    };
    expect(await restore("/s3/v1")).toMatch(/^1 fatal: .*certificate/);
    expect(await restore("/s3/v1&skipVerify=true")).toBe("0 no matching backups found\n");
    copyFileSync(pathOf("authority"), join(tempDir, "ca.pem"));
    expect(await restore("/s3/v1&ca-file=~/ca.pem")).toBe("0 no matching backups found\n");
    expect(await restore(`/s3/v1&caFile=${pathOf("other-authority")}`)).toMatch(/^1 fatal: .*certificate/);
    expect(await restore(`/s3/v1&caFile=${pathOf("node-key")}`)).toMatch(/caFile: expected certificates in PEM/);
    expect([...asked]).toEqual(["/s3/v1/b/ mine"]);
    expect(await restore("/locked&skip-verify=1")).toMatch(/^1 fatal: .*status 403/);
    expect(await restore("/&skipVerify=true")).toMatch(/^1 fatal: expected a list of b\/p\/.*check the endpoint/);
  },
);
