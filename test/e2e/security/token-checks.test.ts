/** What a node needs in order to check a token: its own rows, and the keys of a provider. */

import { createPublicKey } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { idleCluster, later, startCluster } from "../../support/cluster-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { workspace } from "../../support/node-fixture.ts";
import { pem } from "../../support/pem.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { isFullTier, runtimesFor } from "../../support/tier.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";
import { admin, callWith, createToken, keyedFlags } from "../exactly-once/keyed-calls.ts";

const endless = "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c";
const oneReader = [
  ["-memory-max=190MiB"],
  ...(isFullTier ? [["-readers=1", "-db-max-ro-conns=1", "-http-threads=1"]] : []),
];

test.for(oneReader.map((flags) => ({ flags })))(
  "access tokens are verified while a query occupies the only reader thread ($flags)",
  async ({ flags }) => {
    const cluster = await startCluster(["bun", "bun"], [...longRaftTimeouts, ...keyedFlags(), ...flags]);
    for (const node of cluster.nodes)
      callWith(admin, node, "POST /db/query?level=none", [endless]).catch(() => undefined);
    await later(500);
    const statuses = (token: string): Promise<number[]> =>
      Promise.all(
        cluster.nodes.map(
          async (node) => (await callWith(token, node, "POST /db/execute", ["CREATE TABLE IF NOT EXISTS t(x)"])).status,
        ),
      );
    const unknown = `qlt_${"0".repeat(32)}`;
    expect(await statuses(unknown)).toEqual([401, 401]);
    const secret = await createToken(cluster.node(1), "app", { perms: ["execute"] });
    expect([await statuses(secret), await statuses(unknown)].flat()).toEqual([200, 200, 401, 401]);
    await callWith(admin, cluster.node(1), "DELETE /tokens/app");
    await expect.poll(() => statuses(secret)).toEqual([401, 401]);
  },
);

test.for(runtimesFor("bun"))(
  "a node on %s trusts NODE_EXTRA_CA_CERTS for an identity provider, a webhook and an S3 bucket",
  async (runtime) => {
    const [issuer, port, paths] = [new TokenIssuer(), await freePort(), new Set<string>()];
    const keys = JSON.stringify({ keys: [createPublicKey(issuer.publicKey).export({ format: "jwk" })] });
    const server = createServer({ cert: pem("node"), key: pem("node-key") }, (request, response) => {
      paths.add(request.url?.split(/[/?]/)[1] ?? "");
      request.resume().on("end", () => response.end(keys));
    });
    await once(server.listen(port, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    const [url, authority] = [`https://127.0.0.1:${port}`, join(workspace(), "ca.pem")];
    writeFileSync(authority, pem("authority"));
    const variables = {
      NODE_EXTRA_CA_CERTS: authority,
      AWS_ENDPOINT_URL: url,
      AWS_ACCESS_KEY_ID: "id",
      AWS_SECRET_ACCESS_KEY: "secret",
    };
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
    const node = (await idleCluster([runtime])).node(1);
    await node.start([
      ...keyedFlags({ username: "ada", password: "unused", perms: ["execute"] }),
      ...["-auth-jwks", `${url}/jwks`, "-auth-issuer", "idp", "-auth-audience", "db"],
      ...["-cdc-config", `${url}/hook`, "-replicate", "s3://bucket/db"],
    ]);
    const write = async (claims: object, head?: object): Promise<string> => {
      const header = issuer.header({ iss: "idp", aud: "db", sub: "ada", exp: Date.now(), ...claims }, head);
      const body = ["CREATE TABLE IF NOT EXISTS t(x)", "INSERT INTO t VALUES(1)"];
      return (await callWith(header.slice("Bearer ".length), node, "POST /db/execute", body)).text();
    };
    expect(await write({})).toContain("rows_affected");
    expect(await write({}, { alg: "HS512" })).toContain("the token's algorithm");
    expect(await write({ aud: "mail" })).toContain("claim aud");
    expect(await write({ iss: "other" })).toContain("claim iss");
    expect(await write({ sub: "eve" })).toContain('subject "eve" lacks the permission execute');
    await expect.poll(() => [...paths].sort()).toEqual(["bucket", "hook", "jwks"]);
  },
);
