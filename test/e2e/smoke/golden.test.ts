import { describe, expect, test } from "vitest";
import { startNode } from "../../support/node-fixture.ts";
import { runtimesFor } from "../../support/tier.ts";
import { type GoldenCase, goldenCases } from "./golden-cases.ts";

function send(url: string, { path, body }: GoldenCase): Promise<Response> {
  if (body === null) return fetch(url + path);
  const [type, text] = typeof body === "string" ? ["text/plain", body] : ["application/json", JSON.stringify(body)];
  return fetch(url + path, { method: "POST", headers: { "content-type": type }, body: text });
}

describe.each(runtimesFor("deno"))("golden cases on %s", (runtime) => {
  test("SQL requests return the same responses as rqlite, byte for byte", async () => {
    const server = await startNode(runtime);
    for (const golden of goldenCases) {
      const response = await send(server.url, golden);
      const text = await response.text();
      expect.soft(response.status, `case ${golden.name}: ${text}`).toBe(golden.status ?? 200);
      if (typeof golden.answer === "string") expect.soft(text, `case ${golden.name}`).toBe(golden.answer);
      else expect.soft(text, `case ${golden.name}`).toMatch(golden.answer);
    }
  });
});
