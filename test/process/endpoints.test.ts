// @module-tag gate
import { describe, expect, test } from "vitest";
import { ask } from "../contract/raw-http.ts";
import { endpointCases } from "./endpoint-cases.ts";
import { startNode } from "./node-fixture.ts";

describe.each(["node", "bun", "deno"] as const)("endpoints on %s", (runtime) => {
  test("answer as the contract says, to the header", async () => {
    const { port } = await startNode(runtime);
    for (const { name, method, target, type, body = "", status, answer = /^/, headers = {} } of endpointCases) {
      const about = `${name}: ${method} ${target}`;
      const typed = type === undefined ? "" : `Content-Type: ${type}\r\n`;
      const length = method === "GET" || method === "HEAD" ? "" : `Content-Length: ${body.length}\r\n`;
      const response = await ask(port, target, method, typed + length, body);
      const said = response.body.toString("latin1");
      expect.soft(response.status, `${about}: ${said.slice(0, 200)}`).toBe(status);
      if (typeof answer === "string") expect.soft(said, about).toBe(answer);
      else expect.soft(said, about).toMatch(answer);
      for (const [header, value] of Object.entries(headers)) {
        const found = response.headers[header];
        if (value instanceof RegExp) expect.soft(found, `${about}, ${header}`).toMatch(value);
        else expect.soft(found ?? null, `${about}, ${header}`).toBe(value);
      }
    }
  });
});
