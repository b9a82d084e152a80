import { copyFileSync, readFileSync, utimesSync } from "node:fs";
import { Agent, request } from "node:https";
import { join } from "node:path";
import { connect } from "node:tls";
import { describe, expect, test } from "vitest";
import { eventually, idleCluster, refusedStart } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { runtimesFor } from "../../support/tier.ts";

const pem = (name: string): string => join(import.meta.dirname, "../../fixtures/tls", `${name}.pem`);
const read = (name: string): string => readFileSync(pem(name), "utf8");
const ca = read("authority");

interface Answer {
  readonly status: number;
  readonly location: string;
  readonly text: string;
}

/** Sends a request with the named client certificate. Rejects if the connection is refused. */
function ask({ ports }: MemberProcess, path: string, shown: string | null = "node", body?: string): Promise<Answer> {
  const own = shown === null ? {} : { cert: read(shown), key: read(`${shown}-key`) };
  const agent = new Agent({ ca, ...own });
  const method = body === undefined ? "GET" : "POST";
  return new Promise((resolve, reject) => {
    const asked = request({ host: "localhost", port: ports.http, path, method, agent }, (response) => {
      let text = "";
      response.on("data", (chunk: Buffer) => {
        text += chunk.toString();
      });
      const { statusCode: status = 0, headers } = response;
      response.on("end", () => resolve({ status, location: headers.location ?? "", text }));
    });
    asked.on("error", reject);
    asked.end(body);
  });
}

/** Returns the certificate's name at a node's HTTP port, and the protocol that it selects. */
function shownBy({ ports }: MemberProcess): Promise<readonly [commonName: string, protocol: string]> {
  return new Promise((resolve, reject) => {
    const own = { cert: read("node"), key: read("node-key"), ca, ALPNProtocols: ["http/1.1", "h2"] };
    const socket = connect({ host: "localhost", port: ports.http, servername: "localhost", ...own }, () => {
      resolve([String(socket.getPeerCertificate().subject.CN), String(socket.alpnProtocol)]);
      socket.destroy();
    });
    socket.on("error", reject);
  });
}

describe.each(runtimesFor("bun"))("HTTPS for clients on %s", (runtime) => {
  test("HTTPS verifies client certificates, reloads a renewed certificate, and is advertised to peers", async () => {
    const dir = workspace();
    const [cert, key] = [join(dir, "cert.pem"), join(dir, "key.pem")];
    const install = (name: string): void => {
      copyFileSync(pem(name), cert);
      copyFileSync(pem(`${name}-key`), key);
    };
    install("node");
    const judging = ["-http-ca-cert", pem("authority"), "-http-verify-client", "-http-verify-common-name", "node-1"];
    const cluster = await idleCluster(
      [runtime, runtime],
      [...longRaftTimeouts, "-http-cert", cert, "-http-key", key, ...judging],
    );
    const [first, second] = [cluster.node(1), cluster.node(2)];
    const isReady = (node: MemberProcess) =>
      eventually(async () => expect((await ask(node, "/readyz")).status).toBe(200));
    await first.launch();
    await isReady(first);
    await second.launch(["-join", first.raftAddress]);
    await isReady(second);

    const made = await ask(second, "/db/execute", "node", '["CREATE TABLE foo(id INTEGER PRIMARY KEY)"]');
    expect(made).toMatchObject({ status: 200, text: '{"results":[{}]}' });
    const moved = await ask(second, "/db/execute?redirect", "node", '["INSERT INTO foo VALUES(1)"]');
    expect([moved.status, moved.location]).toEqual([301, `https://${first.httpAddress}/db/execute?redirect`]);
    const nodes: readonly { readonly api_addr: string }[] = Object.values(
      JSON.parse((await ask(second, "/nodes")).text),
    );
    expect(nodes.map((node) => node.api_addr)).toEqual([first, second].map((node) => `https://${node.httpAddress}`));
    const status = JSON.parse((await ask(first, "/status")).text);
    expect([status.cluster.https, status.http.tls]).toEqual([
      "true",
      {
        enabled: "true",
        ca_file: pem("authority"),
        cert_file: cert,
        key_file: key,
        client_auth: "RequireAndVerifyClientCert",
        next_protos: ["h2", "http/1.1"],
      },
    ]);
    expect(first.server.output).toContain(`node HTTP API available at https://${first.httpAddress}\n`);

    for (const stranger of [null, "stranger", "expired", "renewed"]) {
      await expect(ask(first, "/readyz", stranger), String(stranger)).rejects.toThrow();
    }
    await eventually(() =>
      expect(first.server.output).toMatch(
        /\[http\] .* TLS handshake error from 127\.0\.0\.1:\d+: client did not provide any valid certificate that matches CN "node-1"/,
      ),
    );

    expect(await shownBy(first)).toEqual(["node-1", "h2"]);
    // File timestamps may have a resolution of only one or two seconds.
    const dated = (afterMs: number): void => {
      const changed = new Date(Date.now() + afterMs);
      for (const path of [cert, key]) utimesSync(path, changed, changed);
    };
    copyFileSync(pem("renewed"), cert);
    dated(3_000);
    await eventually(() => expect(first.server.output).toMatch(/\[http\] .* failed to reload certificates: /));
    expect(await shownBy(first)).toEqual(["node-1", "h2"]);
    install("renewed");
    dated(60_000);
    await eventually(async () => {
      for (const node of [first, second]) expect(await shownBy(node)).toEqual(["node-2", "h2"]);
    });
    expect((await ask(second, "/readyz")).status).toBe(200);
    expect(await Promise.all([first.stop(), second.stop()])).toEqual([0, 0]);
  });
});

test("a node exits with the reason if its HTTPS certificate files are missing, mismatched or invalid", async () => {
  const cluster = await idleCluster(["node"]);
  const node = cluster.node(1);
  const own = ["-http-cert", pem("node"), "-http-key"];
  for (const [flags, reason] of [
    [["-http-cert", "nowhere.pem", "-http-key", pem("node-key")], "open nowhere.pem: no such file or directory"],
    [[...own, pem("renewed-key")], "tls: private key does not match public key"],
    [[...own, pem("node-key"), "-http-ca-cert", "nowhere.pem"], "open nowhere.pem: no such file or directory"],
    [
      [...own, pem("node-key"), "-http-ca-cert", pem("node-key")],
      "failed to load CA certificate(s) for verification in ",
    ],
  ] as const) {
    const { code, output } = await refusedStart(node, flags);
    expect([code, output]).toEqual([1, expect.stringContaining(`failed to start HTTP server: ${reason}`)]);
  }
});
