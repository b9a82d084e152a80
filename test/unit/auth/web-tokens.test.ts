import { createPublicKey, generateKeyPairSync } from "node:crypto";
import { expect, test } from "vitest";
import { type NodeCredentials, openCredentials, type Permission } from "../../../src/core/auth/mod.ts";
import type { Outcome } from "../../../src/core/base/mod.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";
import { Loopback } from "../peers/transport/loopback.ts";
import { FewFiles } from "./few-files.ts";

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
  { authAudience = null as string | null, usesDatabases = true, logged = [] as string[] } = {},
): Promise<Outcome<NodeCredentials>> {
  const [files, harness] = [new FewFiles(), new Loopback()];
  files.put("users", JSON.stringify(users));
  if (key !== null) files.put("key", key);
  const ports = {
    files,
    clock: { nowMs: () => nowSeconds * 1000, monotonicMs: () => 0 },
    timers: harness.timers,
    entropy: { fill: () => undefined },
    workers: { start: () => ({ post: () => undefined, terminate: () => undefined }) },
  };
  const config = {
    authFile,
    authTokenKeyFile: key === null ? null : "key",
    authAudience,
    joinAs: null,
    authJwks: null,
    authIssuer: null,
  };
  const databases = { areUsed: () => usesDatabases, vacatedMs: (name: string) => (name === "reused" ? 100_500 : null) };
  return openCredentials(ports as never, config, { log: (_, line) => void logged.push(line) }, databases);
}

const opened = await open();
const store = opened.ok ? opened.value : null;
const decide = (authorization: string, permission: Permission = "query") =>
  store?.authorizer?.({ authorization, remoteAddress: "" }, [permission]);

test.each([
  ["its user's", { sub: "ada" }, ["query", "execute", "backup", "remove"]],
  ["its user's", { sub: "bob" }, ["backup"]],
  ["no", { sub: "eve" }, []],
  ["read-only", { a: "ro" }, ["query"]],
  ["read-only", { sub: "ada", a: "ro" }, ["query"]],
  ["no", { sub: "bob", a: "ro" }, []],
  ["read-write", { a: "rw", exp: nowSeconds, nbf: nowSeconds }, ["query", "execute"]],
  ["read-write", { id: null, a: null, p: null, exp: null }, ["query", "execute"]],
  ["read-write", {}, ["query", "execute"]],
])("a JWT grants %s permissions with the claims %o", async (_, claims, allowed) => {
  const header = issuer.header(claims);
  for (const permission of ["query", "execute", "backup", "remove"] as const)
    expect([permission, await decide(header, permission)]).toEqual([
      permission,
      allowed.includes(permission) ? "allow" : "deny",
    ]);
});

test("a JWT is rejected after its exp time and before its nbf time", async () => {
  expect(await decide(issuer.header({ exp: nowSeconds - 100 }))).toBe("expired");
  expect(await decide(issuer.header({ nbf: nowSeconds + 100 }))).toBe("immature");
});

test.each([
  ["a signature from an unknown key", new TokenIssuer().header({ sub: "ada" }), "signature"],
  [
    "tampered claims",
    issuer.header({ sub: "bob" }).replace(/\..*\./, issuer.header({ sub: "ada" }).match(/\..*\./)?.[0] ?? ""),
    "signature",
  ],
  ["no signature", issuer.header({ sub: "ada" }).replace(/[\w-]+$/, ""), "signature"],
  ["the algorithm none", issuer.header({ sub: "ada" }, { alg: "none" }), "algorithm"],
  ["an unknown extension", issuer.header({ sub: "ada" }, { alg: "EdDSA", crit: ["x"] }), "extension"],
  [
    "an extension that only jose knows",
    issuer.header({ sub: "ada" }, { alg: "EdDSA", crit: ["b64"], b64: true }),
    "extension",
  ],
  ["the algorithm name Ed25519 instead of EdDSA", issuer.header({ sub: "ada" }, { alg: "Ed25519" }), "algorithm"],
  ["an empty subject", issuer.header({ sub: "" }), "invalid"],
  ["an unknown kind of access", issuer.header({ a: "admin" }), "invalid"],
  ["an exp claim that is not a number", issuer.header({ exp: "never" }), "invalid"],
  ["parts that are not JSON", "Bearer AAAA.AAAA.AAAA", "invalid"],
])("a JWT with %s is rejected", async (_, header, cause) => {
  expect(await decide(header)).toBe(cause);
});

test("a JWT resolves to its subject's user name only if it is valid and the user exists", async () => {
  const userOf = (claims: object) => store?.userOf({ authorization: issuer.header(claims), remoteAddress: "" });
  expect([await userOf({ sub: "ada" }), await userOf({ sub: "eve" }), await userOf({ exp: 1 })]).toEqual([
    "ada",
    null,
    null,
  ]);
  expect(await userOf({})).toBe("");
});

test("JWT authentication requires an Ed25519 public key and the flag -auth", async () => {
  const certificate = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  expect(await open(certificate)).toMatchObject({ error: expect.stringContaining("key: expected an Ed25519 public") });
  expect(await open(issuer.publicKey, null)).toMatchObject({ error: expect.stringContaining("needs -auth") });
  const without = await open(null);
  expect(
    without.ok && without.value.authorizer?.({ authorization: issuer.header({}), remoteAddress: "" }, ["query"]),
  ).toBe("issuer");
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
])(
  "the db claim restricts a JWT to one database, and can't override its user's binding: %o",
  async (claims, decision) => {
    expect(await decide(issuer.header(claims))).toEqual(decision);
  },
);

/** Returns the decision of a node about a token in a request that names `database`. */
const decideIn = (
  node: Outcome<NodeCredentials>,
  authorization: string,
  permission: Permission = "query",
  database: string | null = null,
) => node.ok && node.value.authorizer?.({ authorization, remoteAddress: "" }, [permission], database);

const [acme, zeta] = [{ ns: ["acme"] }, { ns: ["zeta"] }];

test.each([
  [{ id: "acme" }, "acme", "rw in acme"],
  [{ id: "acme" }, null, "rw in acme"],
  [{ id: "zeta" }, "acme", "elsewhere"],
  [{ id: "No Name" }, null, "elsewhere"],
  [{ id: "acme", a: "ro" }, "acme", "ro in acme"],
  [{ id: "acme", a: "roa" }, "acme", "ro in acme"],
  [{ id: "default" }, null, "rw in default"],
  [{ id: null, a: null, p: null }, "acme", "rw"],
  [{ p: { ro: zeta } }, "acme", "elsewhere"],
  [{ p: { ro: acme, rw: zeta } }, "acme", "ro in acme"],
  [{ p: { ro: acme, rw: zeta } }, "zeta", "rw in zeta"],
  [{ p: { ro: acme, rw: zeta } }, null, "elsewhere"],
  [{ p: { rw: acme, ro: acme } }, "acme", "rw in acme"],
  [{ p: { roa: acme, rw: null } }, "acme", "ro in acme"],
  [{ p: { rwa: acme } }, "acme", "rw in acme"],
  [{ p: { ddl: acme } }, "acme", "rw in acme"],
  [{ p: {} }, "acme", "elsewhere"],
  [{ p: { rw: { tags: ["acme"] } } }, "acme", "elsewhere"],
  [{ id: "acme", p: { rw: zeta } }, "acme", "elsewhere"],
  [{ a: "ro", p: { rw: acme } }, "acme", "rw in acme"],
  [{ db: "acme", id: "zeta" }, "zeta", "rw in acme"],
  [{ db: "acme", id: 42, gid: 1000, p: "premium" }, "acme", "rw in acme"],
  [{ db: "acme", p: { ro: zeta } }, "acme", "elsewhere"],
  [{ db: "acme", perm: [] }, "acme", "unsupported"],
  [{ sub: "cy", p: { rw: zeta } }, "zeta", "elsewhere"],
  [{ sub: "cy", p: { rw: acme } }, null, "ro in acme"],
  [{ id: 7 }, "acme", "invalid"],
  [{ p: [] }, "acme", "invalid"],
  [{ p: { rw: { ns: "acme" } } }, "acme", "invalid"],
  [{ perm: [{ t: ["notes"], a: ["data_read"] }] }, "acme", "unsupported"],
  [{ gid: "group" }, "acme", "unsupported"],
  [{ tables: { notes: ["read"] } }, "acme", "unsupported"],
  [{ db: "acme", allowedTables: ["notes"] }, "acme", "unsupported"],
  [{ database: "zeta" }, "acme", "unsupported"],
  [{ DB: "zeta" }, "acme", "unsupported"],
  [{ perms: ["query"] }, "acme", "unsupported"],
  [{ db: "acme", permissions: ["query"] }, "acme", "unsupported"],
  [{ read_only: true }, "acme", "unsupported"],
  [{ db: "acme", dob: "1990-01-01", scope: "openid" }, "acme", "rw in acme"],
  [{ db: "acme", tenant_name: "Acme Ltd", tables: null }, "acme", "rw in acme"],
  [{ exp: 2 ** 33, expires_in: 60, email: "a@b.c", role: "staff" }, "acme", "rw"],
  [{ db: "reused", iat: 99 }, "reused", "former"],
  [{ id: "reused", iat: 100.25 }, null, "former"],
  [{ p: { rw: { ns: ["reused", "acme"] } }, iat: 99 }, "reused", "former"],
  [{ p: { rw: { ns: ["reused", "acme"] } }, iat: 99 }, "acme", "rw in acme"],
  [{ db: "reused", iat: 100 }, "reused", "former"],
  [{ db: "reused", iat: 100.75 }, "reused", "rw in reused"],
  [{ db: "reused", iat: 101 }, "reused", "rw in reused"],
  [{ db: "reused" }, "reused", "rw in reused"],
  [{ iat: 99 }, "reused", "rw"],
  [{ iat: 1, iss: "us", jti: "x", aud: "any" }, "acme", "rw"],
])(
  'a JWT with the libSQL claims %j, used for the database %s, gets the decision "%s"',
  async (claims, database, expected) => {
    const read = await decideIn(opened, issuer.header(claims), "query", database);
    const access = (await decideIn(opened, issuer.header(claims), "execute", database)) === "deny" ? "ro" : "rw";
    expect(typeof read === "object" ? `${access} in ${read.database}` : read === "allow" ? access : read).toBe(
      expected,
    );
  },
);

test('the JWT namespace "default" means the default database while the cluster has no named databases', async () => {
  const node = await open(undefined, undefined, { usesDatabases: false });
  const header = issuer.header({ id: "default", sub: "ada" });
  expect(await decideIn(node, header, "execute")).toBe("allow");
  expect(await decideIn(node, header, "all")).toBe("deny");
  expect(await decideIn(node, header, "query", "acme")).toBe("elsewhere");
});

test("JWTs are verified against every Ed25519 key in the key file, or against a bare key in libSQL's format", async () => {
  const [next, logged] = [new TokenIssuer(), [] as string[]];
  const other = generateKeyPairSync("x25519").publicKey.export({ type: "spki", format: "pem" });
  const node = await open(`${issuer.publicKey}${other}# next\n${next.publicKey}`, undefined, { logged });
  const decisions = [issuer, next, new TokenIssuer()].map((signer) => decideIn(node, signer.header({})));
  expect(await Promise.all(decisions)).toEqual(["allow", "allow", "signature"]);
  expect(logged).toEqual(["key: only 2 of 3 public keys are Ed25519 keys, and the others are ignored"]);
  const bare = await open(`${createPublicKey(next.publicKey).export({ format: "jwk" }).x}\n`);
  expect(await decideIn(bare, next.header({}))).toBe("allow");
});

test("with -auth-audience, a token must name that audience", async () => {
  const node = await open(undefined, undefined, { authAudience: "shop" });
  const audiences = ["shop", ["mail", "shop"], "shops", [], undefined];
  const decisions = await Promise.all(audiences.map((aud) => decideIn(node, issuer.header({ aud }))));
  expect(decisions).toEqual(["allow", "allow", "audience", "audience", "audience"]);
  const keyless = await open(null, undefined, { authAudience: "shop" });
  expect(keyless).toMatchObject({ error: expect.stringContaining("needs -auth-jwt-key") });
});
