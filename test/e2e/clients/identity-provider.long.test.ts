/** Nodes accept the tokens of `oidc-provider`, a real OpenID provider. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { exportJWK, generateKeyPair } from "jose";
import { expect, onTestFinished, test } from "vitest";
import { messageOf } from "../../../src/core/base/mod.ts";
import { eventually, later, startCluster } from "../../support/cluster-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { cachedDir } from "../../support/package-cache.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { runtimesFor } from "../../support/tier.ts";
import { admin, callWith, createToken, keyedFlags } from "../exactly-once/keyed-calls.ts";
import { npmInstall } from "./packages.ts";

const provider = "oidc-provider@9.5.1";
const audience = "urn:quolite";

async function newKey(alg: string): Promise<object> {
  const { privateKey } = await generateKeyPair(alg, { extractable: true });
  return { ...(await exportJWK(privateKey)), alg };
}

/** Returns a function that stops the provider. */
async function startProvider(dir: string, port: number, keys: readonly object[]): Promise<() => Promise<void>> {
  const program = join(dir, "oidc-provider.mjs");
  cpSync(join(import.meta.dirname, "programs/oidc-provider.mjs"), program);
  const child = fork(program, [String(port), JSON.stringify(keys)], { execArgv: [], silent: true });
  const ended = once(child, "exit");
  const stop = async (): Promise<void> => {
    child.kill();
    await ended;
  };
  onTestFinished(stop);
  expect(await Promise.race([once(child, "message"), ended])).toContain("listening");
  return stop;
}

test.for(runtimesFor("node"))(
  "a cluster on %s accepts an OpenID provider's tokens through a key rotation and an outage",
  async (runtime, { skip }) => {
    const dir = await cachedDir(provider, (into) => npmInstall(into, [provider])).catch((error) =>
      skip(`${provider} can't be installed: ${messageOf(error)}`),
    );
    const [port, rsa, ec, ed] = await Promise.all([freePort(), newKey("RS256"), newKey("ES256"), newKey("EdDSA")]);
    const issuer = `http://127.0.0.1:${port}`;
    async function tokenFor(client: string, resource = audience, lifetimeSeconds = 600): Promise<string> {
      const response = await fetch(`${issuer}/token`, {
        method: "POST",
        headers: { authorization: `Basic ${btoa(`${client}:secret`)}`, "x-lifetime": String(lifetimeSeconds) },
        body: new URLSearchParams({ grant_type: "client_credentials", resource }),
      });
      const text = await response.text();
      expect(response.status, text).toBe(200);
      return JSON.parse(text).access_token;
    }
    let stop = await startProvider(dir, port, [rsa]);
    const cluster = await startCluster(
      [runtime, runtime],
      [
        ...longRaftTimeouts,
        ...keyedFlags({ username: "reports", password: "unused", perms: ["query"] }),
        ...["-auth-jwks", `${issuer}/jwks`, "-auth-issuer", issuer, "-auth-audience", audience, "-tx-idle-max", "1m"],
      ],
    );
    const node = await cluster.follower();
    const answer = async (token: string, request = "GET /db/query?q=SELECT+1", body?: object): Promise<string> => {
      const response = await callWith(token, node, request, body);
      return `${response.status} ${await response.text()}`;
    };
    const write = (token: string) => answer(token, "POST /db/execute", ["CREATE TABLE IF NOT EXISTS t(a)"]);
    const watch = (token: string) => callWith(token, node, "GET /db/watch?q=SELECT+1");
    const [rows, denied] = ['"values":[[1]]', '"reason":"denied"'];

    // A subject has the rights of the user or the token that names it, and otherwise none.
    const [reports, billing] = [await tokenFor("reports"), await tokenFor("billing")];
    expect(await answer(reports)).toContain(rows);
    expect(await write(reports)).toMatch(/^401.*subject "reports" lacks the permission execute/);
    expect(await answer(await tokenFor("stranger"))).toMatch(/^401.*subject "stranger" lacks the permission query/);
    expect(await answer(await tokenFor("reports", "urn:mail"))).toMatch(/^401.*claim aud/);
    expect(await write(billing)).toMatch(/^401/);
    await createToken(node, "invoices", { subject: "billing", perms: ["query", "execute"] });
    expect(await write(billing)).toMatch(/^200(?!.*error)/);

    // A stream ends when its token expires, but a transaction continues with a renewed token.
    const brief = await tokenFor("billing", audience, 4);
    const { tx } = JSON.parse((await answer(brief, "POST /db/transaction")).slice(4));
    expect(await answer(billing, `POST /db/execute?tx=${tx}&seq=1`, ["INSERT INTO t VALUES(1)"])).toMatch(/^200/);
    expect(await (await watch(brief)).text()).toContain(denied);
    expect(await answer(brief)).toMatch(/^401.*expired/);
    await later(1_000);
    expect(await answer(billing, `POST /db/transaction/commit?tx=${tx}&seq=2`)).toBe("200 {}");
    const ofSubject = await watch(billing);
    await answer(admin, "DELETE /tokens/invoices");
    expect(await ofSubject.text()).toContain(denied);

    // The provider replaces its key.
    const ofOldKey = await watch(reports);
    await stop();
    stop = await startProvider(dir, port, [ec]);
    expect(await answer(await tokenFor("reports"))).toContain(rows);
    expect(await answer(reports)).toMatch(/^401.*-auth-jwks/);
    expect(await ofOldKey.text()).toContain(denied);

    // It goes down. Running nodes keep its keys, and restarted ones serve everybody else until it is back.
    const unseen = await tokenFor("reports");
    await stop();
    expect(await answer(unseen)).toContain(rows);
    await Promise.all(cluster.nodes.map((one) => one.kill()));
    await Promise.all(cluster.nodes.map((one) => one.start()));
    expect(await answer(unseen)).toMatch(/^503.*issuer/);
    expect(await answer(admin)).toContain(rows);
    await startProvider(dir, port, [ed, ec]);
    await eventually(async () => expect(await answer(unseen)).toContain(rows));
    expect(await answer(await tokenFor("reports"))).toContain(rows);
  },
);
