/** Requests with bearer tokens to nodes that have a cluster key. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { workspace } from "../../support/node-fixture.ts";

export const admin = "admin:pw";

/** Returns the flags for a cluster key and a file with these users. `/status` is open, because the fixtures read it. */
export function keyedFlags(...users: readonly object[]): string[] {
  const tempDir = workspace();
  const [key, file] = [join(tempDir, "key"), join(tempDir, "users")];
  const usual = [
    { username: "admin", password: "pw", perms: ["all"] },
    { username: "*", perms: ["status", "ready"] },
  ];
  writeFileSync(key, `qlk_${"0123456789abcdef".repeat(4)}\n`, { mode: 0o600 });
  writeFileSync(file, JSON.stringify([...usual, ...users]));
  return ["-cluster-key", key, "-auth", file];
}

/** `request` is a method and a path. */
export function callWith(
  token: string,
  node: MemberProcess,
  request: string,
  body?: object,
  accept = "*/*",
): Promise<Response> {
  const [method = "", path] = request.split(" ");
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json", accept };
  return fetch(node.url + path, { method, headers, body: JSON.stringify(body) });
}

/** Returns the secret. Retries, because the members of a new cluster first have to learn that all of them support tokens. */
export const createToken = (node: MemberProcess, name: string, body: object): Promise<string> =>
  eventually(async () => {
    const response = await callWith(admin, node, `POST /tokens/${name}`, body);
    const text = await response.text();
    expect(response.status, text).toBe(201);
    return JSON.parse(text).secret;
  }, 20_000);
