/** Goes through the whole table of routes as a user who is bound to one database, and as a token with table rules. */
import { describe, expect, test } from "vitest";
import type { Api } from "../../../../src/core/api/http/mod.ts";
import { routeTable } from "../../../../src/core/api/routes/route-table.ts";
import type { Authorizer } from "../../../../src/core/auth/mod.ts";
import type { TableRules } from "../../../../src/core/base/mod.ts";
import type { FileHandle } from "../../../../src/core/ports/mod.ts";
import type { DatabaseChoice } from "../../../../src/core/sql/results/mod.ts";
import { type Call, FakeNode } from "./fake-node.ts";

/** The user has every permission. */
const bound: Authorizer = () => ({ database: "acme" });

const requests = Object.entries(routeTable({} as Api)).flatMap(([path, methods]) =>
  Object.entries(methods).map(([method, { permissions }]) => ({
    method: method === "*" ? "GET" : method,
    path: path.replace("*", "1"),
    isInDatabase:
      /^\/(?:db\/|dump|rejections|v\d[^/]*\/(?!namespaces))/.test(path) ||
      (["/", "/outbox"].includes(path) && method === "POST"),
    isOpen: permissions === null,
  })),
);

const transaction = `${"a".repeat(32)}.7`;
const bodies: Record<string, string> = {
  "/": '{"statements":[]}',
  "/db/import": "a\n1\n",
  "/db/leases": '{"ttl":"1s"}',
};

async function statusOf(node: FakeNode, method: string, path: string, more = ""): Promise<number> {
  const ending = /commit|rollback/.test(path) ? `&tx=${transaction}&seq=1` : "";
  const body = bodies[path] ?? (path.includes("protobuf") ? new Uint8Array(0) : '["SELECT 1"]');
  const init = method === "GET" || method === "HEAD" ? {} : { body };
  const { status } = await node.send(method, `${path}?q=SELECT+1&table=t${ending}${more}`, init);
  return status;
}

function optionsIn({ argument }: Call): DatabaseChoice {
  const call = Object(argument);
  return (call.requestOptions?.options ?? call.options)?.target ?? call;
}

/** Returns the part of a call that chooses its database. */
function choiceIn(call: Call): unknown {
  const { database, isConfined = true } = optionsIn(call);
  return { database, isConfined };
}

/** Provides a temporary file, because an import first saves its upload to disk. */
function nodeWith(authorizer: Authorizer | null): FakeNode {
  let kept = new Uint8Array(0);
  const file = {
    writeAt(bytes: Uint8Array) {
      kept = bytes.slice();
    },
    readAt(into: Uint8Array, position: number) {
      const part = kept.subarray(position, position + into.length);
      into.set(part);
      return part.length;
    },
    close: () => undefined,
  } as unknown as FileHandle;
  const timers = { after: () => () => undefined, soon: queueMicrotask };
  return new FakeNode({}, { authorizer, timers, temporaryFiles: { open: () => file, freeBytes: () => 2 ** 40 } });
}

describe.each(requests.filter(({ isInDatabase }) => isInDatabase))("$method $path", ({ method, path }) => {
  test("a request from a user who is bound to a database runs there, and gets 401 for any other database", async () => {
    for (const more of ["", "&db=acme", "&queue"]) {
      const node = nodeWith(bound);
      await statusOf(node, method, path, more);
      if (more !== "&queue") expect(node.calls).not.toEqual([]);
      for (const call of node.calls) expect(choiceIn(call)).toEqual({ database: "acme", isConfined: true });
    }
    const node = nodeWith(bound);
    expect([await statusOf(node, method, path, "&db=zeta"), node.calls]).toEqual([401, []]);
  });

  test("a request from an unrestricted user runs in the database named by db=", async () => {
    const node = nodeWith(null);
    await statusOf(node, method, path, "&db=zeta");
    expect(node.calls).not.toEqual([]);
    // The hub confines every write of an outbox, because it can't know which of the device's users has added it.
    const isConfined = path === "/outbox";
    for (const call of node.calls) expect(choiceIn(call)).toEqual({ database: "zeta", isConfined });
  });
});

test.each(requests.filter(({ isInDatabase }) => !isInDatabase))(
  "$method $path performs no node-wide operation for a user who is restricted to one database",
  async (route) => {
    const node = nodeWith(bound);
    const status = await statusOf(node, route.method, route.path, "&db=acme");
    // /console/session only reports whether the node already records changes.
    expect(node.calls.filter(({ name }) => name !== "isRecordingChanges")).toEqual([]);
    if (!route.isOpen) expect(status).toBe(401);
  },
);

test("/boot rejects the parameter db, because it replaces all databases", async () => {
  const node = nodeWith(null);
  expect([await statusOf(node, "POST", "/boot", "&db=acme"), node.calls]).toEqual([400, []]);
});

const tableRules = '{"t":["read"]}' as TableRules;
const sqlPaths =
  /^\/(?:db\/(?:execute|query|request|transaction.*|sql|tables|watch)|v\d[^/]*\/(?:execute|batch|pipeline|cursor))?$/;
const sqlRequests = requests.filter(({ path, isInDatabase }) => isInDatabase && sqlPaths.test(path));
/** The console's files hold no data. */
const otherRequests = requests.filter((request) => !sqlRequests.includes(request) && request.path !== "/console/1");

describe.each([{ tableRules }, { tableRules, database: "acme" }])("a token that is limited to %j", (binding) => {
  test.each(sqlRequests)("$method $path passes the rules on with every call", async ({ method, path }) => {
    const node = nodeWith(() => binding);
    for (const more of ["", "&db=acme", "&queue", "&fmt=csv"]) await statusOf(node, method, path, more);
    expect(new Set(node.calls.map((call) => optionsIn(call).tableRules))).toEqual(new Set([tableRules]));
  });

  test.each(otherRequests)(
    "$method $path does nothing, whatever the token's permissions",
    async ({ method, path, isOpen }) => {
      const node = nodeWith(() => binding);
      const status = await statusOf(node, method, path);
      expect(node.calls.filter(({ name }) => name !== "isRecordingChanges")).toEqual([]);
      if (!isOpen) expect(status).toBe(401);
    },
  );
});
