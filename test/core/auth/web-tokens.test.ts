import { expect, test } from "vitest";
import { type NodeCredentials, openCredentials, type Permission } from "../../../src/core/auth/mod.ts";
import type { Outcome } from "../../../src/core/base/mod.ts";
import { createVerifyEd25519 } from "../../../src/runtime/shared/mod.ts";
import { Loopback } from "../peers/transport/loopback.ts";
import { FewFiles } from "./few-files.ts";
import { TokenIssuer } from "./token-issuer.ts";

const issuer = new TokenIssuer();
const nowSeconds = 1_000_000;
const users = [
  { username: "ada", password: "pw", perms: ["all"] },
  { username: "bob", password: "pw", perms: ["backup"] },
  { username: "cy", password: "pw", perms: ["query"], db: "acme" },
];

/** Opens the credentials of a node. `key` is the content of the file for tokens; null: there is no such flag. */
function open(
  key: string | null = issuer.publicKey,
  authFile: string | null = "users",
): Promise<Outcome<NodeCredentials>> {
  const [files, world] = [new FewFiles(), new Loopback()];
  files.put("users", JSON.stringify(users));
  if (key !== null) files.put("key", key);
  const ports = {
    files,
    clock: { nowMs: () => nowSeconds * 1000, monotonicMs: () => 0 },
    timers: world.timers,
    entropy: { fill: () => undefined },
    workers: { start: () => ({ post: () => undefined, terminate: () => undefined }) },
    verifyEd25519: createVerifyEd25519(() => crypto.subtle),
  };
  const config = { authFile, authTokenKeyFile: key === null ? null : "key", joinAs: null };
  return openCredentials(ports, config, { log: () => undefined });
}

const opened = await open();
const store = opened.ok ? opened.value : null;
const decide = (authorization: string, permission: Permission = "query") =>
  store?.authorizer?.({ authorization, remoteAddress: "" }, [permission]);

test.each([
  ["its user's", { sub: "ada" }, ["query", "execute", "backup", "remove"]],
  ["its user's", { sub: "bob" }, ["backup"]],
  ["nobody's", { sub: "eve" }, []],
  ["those of a reader, if it says so", { a: "ro" }, ["query"]],
  ["those of a reader, if it says so", { sub: "ada", a: "ro" }, ["query"]],
  ["no", { sub: "bob", a: "ro" }, []],
  ["those of a writer", { a: "rw", exp: nowSeconds, nbf: nowSeconds }, ["query", "execute"]],
  ["those of a writer", {}, ["query", "execute"]],
])("a token has %s permissions: %o", async (_, claims, allowed) => {
  const header = issuer.header(claims);
  for (const permission of ["query", "execute", "backup", "remove"] as const)
    expect([permission, await decide(header, permission)]).toEqual([
      permission,
      allowed.includes(permission) ? "allow" : "deny",
    ]);
});

test("a token works only in its time, also if it has worked before", async () => {
  expect(await decide(issuer.header({ exp: nowSeconds - 100 }))).toBe("expired");
  expect(await decide(issuer.header({ nbf: nowSeconds + 100 }))).toBe("immature");
});

test.each([
  ["another key", new TokenIssuer().header({ sub: "ada" })],
  [
    "other claims",
    issuer.header({ sub: "bob" }).replace(/\..*\./, issuer.header({ sub: "ada" }).match(/\..*\./)?.[0] ?? ""),
  ],
  ["no signature", issuer.header({ sub: "ada" }).replace(/[\w-]+$/, "")],
  ["no signature at all", issuer.header({ sub: "ada" }, { alg: "none" })],
  ["an unknown extension", issuer.header({ sub: "ada" }, { alg: "EdDSA", crit: ["x"] })],
  ["an empty name", issuer.header({ sub: "" })],
  ["an unknown kind of access", issuer.header({ a: "admin" })],
  ["a time that is none", issuer.header({ exp: "never" })],
  ["no JSON", "Bearer AAAA.AAAA.AAAA"],
])("a token with %s is invalid", async (_, header) => {
  expect(await decide(header)).toBe("invalid");
});

test("its user is known by name", async () => {
  const userOf = (claims: object) => store?.userOf({ authorization: issuer.header(claims), remoteAddress: "" });
  expect([await userOf({ sub: "ada" }), await userOf({ sub: "eve" }), await userOf({ exp: 1 })]).toEqual([
    "ada",
    null,
    null,
  ]);
  expect(await userOf({})).toBe("");
});

test("the file must have the right key, and there must be users", async () => {
  const certificate = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  expect(await open(certificate)).toMatchObject({ error: expect.stringContaining("key has no public key of Ed25519") });
  expect(await open(issuer.publicKey, null)).toMatchObject({ error: expect.stringContaining("needs -auth") });
  const without = await open(null);
  expect(
    without.ok && without.value.authorizer?.({ authorization: issuer.header({}), remoteAddress: "" }, ["query"]),
  ).toBe("deny");
});

test.each([
  [{ db: "acme" }, { database: "acme" }],
  [{ db: "acme", a: "ro" }, { database: "acme" }],
  [{ db: "zeta", sub: "ada" }, { database: "zeta" }],
  [{ sub: "cy" }, { database: "acme" }],
  [{ db: "acme", sub: "cy" }, { database: "acme" }],
  [{ db: "zeta", sub: "cy" }, "deny"],
  [{ db: null }, "invalid"],
  [{ db: "" }, "invalid"],
  [{ db: ["acme"] }, "invalid"],
])("the claim db binds a token, and never frees its user: %o", async (claims, decision) => {
  expect(await decide(issuer.header(claims))).toEqual(decision);
});
