import { connect } from "node:http2";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { idleCluster } from "../../support/cluster-fixture.ts";
import { startNode } from "../../support/node-fixture.ts";
import { ask, type RawResponse } from "../../support/raw-http.ts";
import { runtimesFor } from "../../support/tier.ts";
import { askH2 } from "../runtimes/http2-client.ts";
import { endpointCases } from "./endpoint-cases.ts";

async function expectAnswers(
  send: (...request: [target: string, method: string, headers: string, body: string]) => Promise<RawResponse>,
): Promise<void> {
  for (const { name, method, target, type, body = "", status, answer = /^/, headers = {} } of endpointCases) {
    const about = `${name}: ${method} ${target}`;
    const typed = type === undefined ? "" : `Content-Type: ${type}\r\n`;
    const length = method === "GET" || method === "HEAD" ? "" : `Content-Length: ${body.length}\r\n`;
    const response = await send(target, method, typed + length, body);
    const output = response.body.toString("latin1");
    expect.soft(response.status, `${about}: ${output.slice(0, 200)}`).toBe(status);
    if (typeof answer === "string") expect.soft(output, about).toBe(answer);
    else expect.soft(output, about).toMatch(answer);
    for (const [header, value] of Object.entries(headers)) {
      const found = response.headers[header];
      if (value instanceof RegExp) expect.soft(found, `${about}, ${header}`).toMatch(value);
      else expect.soft(found ?? null, `${about}, ${header}`).toBe(value);
    }
  }
}

test.each(["node", "bun", "deno"] as const)(
  "the HTTP endpoints on %s return the specified status, headers and body",
  async (runtime) => {
    const { port } = await startNode(runtime);
    await expectAnswers((...request) => ask(port, ...request));
  },
);

test.each(runtimesFor("bun"))("the HTTP endpoints on %s return the same responses over HTTP/2", async (runtime) => {
  const node = (await idleCluster([runtime])).node(1);
  const pem = (name: string): string => join(import.meta.dirname, `../../fixtures/tls/${name}.pem`);
  const server = await node.launch([
    "-http-cert",
    pem("node"),
    "-http-key",
    pem("node-key"),
    "-node-id",
    node.raftAddress,
  ]);
  await expect.poll(() => server.output).toContain("HTTP API available");
  const session = connect(`https://${node.httpAddress}`, { rejectUnauthorized: false }).on("error", () => undefined);
  onTestFinished(() => session.destroy());
  await expect.poll(async () => (await askH2(session, "/readyz")).status).toBe(200);
  await expectAnswers(async (...request) => {
    const { body, ...head } = await askH2(session, ...request);
    return {
      ...head,
      body: Buffer.from(body.toString("latin1").replaceAll("https://localhost", "http://localhost"), "latin1"),
    };
  });
});
