import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Api } from "../../../../src/core/api/http/mod.ts";
import { knownNames } from "../../../../src/core/api/http/parameters.ts";
import { routeTable } from "../../../../src/core/api/routes/route-table.ts";
import { checkResponse, checkValue, operationsOf } from "../../../support/openapi-description.ts";
import { FakeNode } from "../routes/fake-node.ts";

/** Parameters that only rqlite needs. The node accepts them, and they have no effect. */
const withoutEffect = ["bypass", "noparse", "norwrandom", "norwtime", "trailing_logs"];

const json = await (await new FakeNode().app.request("/openapi.json")).text();
const operations = operationsOf(json);
const sorted = (names: Iterable<string>): readonly string[] => [...new Set(names)].sort();

test("the OpenAPI document lists exactly the paths, methods and permissions of the route table", () => {
  const table = routeTable({} as Api);
  const described = operations.map(({ method, path, security }) => {
    const own = path.replace(/\{\w+\}$/, "*");
    return { key: `${method in (table[own] ?? {}) ? method : "*"} ${own}`, needed: security[0]?.password };
  });
  const routes = new Map<string, unknown>(
    Object.entries(table).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, { permissions }]) => [`${method} ${path}`, permissions] as const),
    ),
  );
  expect(described.map(({ key }) => key).sort()).toEqual(sorted(routes.keys()));
  for (const { key, needed } of described) if (routes.get(key) !== null) expect(needed, key).toEqual(routes.get(key));
  expect(sorted(operations.map(({ operationId }) => operationId))).toHaveLength(operations.length);
});

test("the OpenAPI document lists exactly the URL parameters that the code reads", () => {
  const inQuery = operations.flatMap(({ parameters }) => parameters.filter((parameter) => parameter.in === "query"));
  const described = sorted(inQuery.map(({ name }) => name));
  expect(sorted([...described, ...withoutEffect])).toEqual(sorted(knownNames));

  const source = globSync("src/core/api/**/*.ts").map((path) => readFileSync(path, "utf8"));
  const reads =
    /(?:(?:\b(?:values|search|query)|searchOf\(c\)|rawQuery \?\? ""\))\.(?:get|getAll|has)\(|req\.query\(|(?:chosen|durationOf|isOn)\(\w+, |(?:durationsMs|integers)\.get\()"(\w+)"/g;
  expect(sorted([...source.join().matchAll(reads)].map(([, name = ""]) => name))).toEqual(described);
});

test("the OpenAPI document declares every path parameter, and no parameter twice", () => {
  for (const { path, parameters } of operations) {
    const inPath = parameters.filter((parameter) => parameter.in === "path").map(({ name }) => `{${name}}`);
    expect(inPath, path).toEqual(path.match(/\{.*\}/g) ?? []);
    expect(sorted(parameters.map(({ name }) => name)), path).toHaveLength(parameters.length);
  }
});

test("the examples in the OpenAPI document match their schemas", () => {
  const contents = operations.flatMap(({ requestBody, responses }) => [requestBody, ...Object.values(responses)]);
  const examples = contents.flatMap((part) => Object.values(part?.content ?? {})).filter((media) => "example" in media);
  expect(examples.length).toBeGreaterThan(15);
  for (const { schema, example } of examples) checkValue(schema, example);
});

test("/openapi.json needs no permission, and reports the node's version", async () => {
  const response = await new FakeNode({}, { authorizer: () => "deny" }).app.request("/openapi.json");
  expect(response.headers.get("Content-Type")).toBe("application/json; charset=utf-8");
  expect(await response.json()).toMatchObject({ openapi: "3.1.0", info: { version: "10.3.0" } });
});

test("the OpenAPI server URL is relative when the API may be mounted in another app", async () => {
  const { app } = new FakeNode();
  const atOwnPort = await app.request("/openapi.json", {}, { isClosed: () => false });
  expect(await atOwnPort.json()).toMatchObject({ servers: [{ url: "/" }] });
  expect(await (await app.request("/openapi.json")).json()).toMatchObject({ servers: [{ url: "." }] });
});

test("no source file imports the OpenAPI module statically", () => {
  const importers = globSync("src/**/*.ts").filter((path) => /from "[^"]*\/openapi\//.test(readFileSync(path, "utf8")));
  expect(importers).toEqual([]);
});

test.for([
  [418, "text/plain", "no", /status 418/],
  [200, "text/html", "no", /type "text\/html"/],
  [200, "application/json", '{"results":[{"surprise":1}]}', /surprise/],
  [200, "application/json", '{"results":[{"rows_affected":1.5}]}', /rows_affected/],
  [200, "application/json", "{}", /results/],
] as const)(
  "the OpenAPI response validator rejects status %s with %s and the body %s",
  ([status, type, body, message]) => {
    const execute = operations.find(({ operationId }) => operationId === "execute");
    expect(() => execute && checkResponse(execute, status, type, body)).toThrow(message);
  },
);

test("the OpenAPI document keeps its schema names, which generated clients use as type names", () => {
  const released = `Statements Statement Parameter NamedParameters Value TaggedValue Result Results Analysis Import
    Table Tables RowChange Event HranaMessage HranaError Limits Database Databases DatabaseName
    NewDatabase DatabaseChange NewToken Token Tokens Erasure Reaping Status Login NodeId Nodes Node
    Member MemberEvent Cluster ClusterEvent Session`.split(/\s+/);
  expect(released.filter((name) => !(name in JSON.parse(json).components.schemas))).toEqual([]);
});
