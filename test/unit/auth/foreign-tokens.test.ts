import { createHmac, generateKeyPairSync, type KeyObject, sign } from "node:crypto";
import { expect, test } from "vitest";
import { type ForeignConfig, openForeignTokens } from "../../../src/core/auth/foreign-tokens.ts";
import { Loopback } from "../peers/transport/loopback.ts";
import { FewFiles } from "./few-files.ts";

const encode = (part: object): string => Buffer.from(JSON.stringify(part)).toString("base64url");
const ada = { subject: "ada" };

/** Signs without jose, which would refuse to make malformed tokens. */
function signer(kid: string, alg: string, pair: { publicKey: KeyObject; privateKey: KeyObject }) {
  const token = (claims: object = {}, header: object = {}, hash = "sha256"): string => {
    const text = `${encode({ alg, kid, ...header })}.${encode({ iss: "idp", aud: "db", sub: "ada", exp: 9_000, ...claims })}`;
    const key = { key: pair.privateKey, dsaEncoding: "ieee-p1363" } as const;
    return `${text}.${sign(alg === "EdDSA" ? null : hash, Buffer.from(text), key).toString("base64url")}`;
  };
  return { token, jwk: { ...pair.publicKey.export({ format: "jwk" }), kid } };
}

const rsa = signer("r", "RS256", generateKeyPairSync("rsa", { modulusLength: 2048 }));
const weak = signer("w", "RS256", generateKeyPairSync("rsa", { modulusLength: 1024 }));
const ec = signer("c", "ES256", generateKeyPairSync("ec", { namedCurve: "P-256" }));
const ed = signer("e", "EdDSA", generateKeyPairSync("ed25519"));

/** `keys` is what the issuer publishes, or null while it is down. */
function open(keys: readonly object[] | null, flags: Partial<ForeignConfig> = {}) {
  const [files, harness, logged] = [new FewFiles(), new Loopback(), [] as string[]];
  const issuer = { keys, fetches: 0, hangs: false };
  files.put("jwks", JSON.stringify({ keys }));
  async function request(_: unknown, signal: AbortSignal) {
    issuer.fetches++;
    if (issuer.hangs) await new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
    const body = ReadableStream.from([Buffer.from(JSON.stringify({ keys: issuer.keys }))]);
    return { status: issuer.keys === null ? 502 : 200, statusText: "", headers: new Map(), body };
  }
  let nowMs = 0;
  const clock = { nowMs: () => nowMs, monotonicMs: () => nowMs };
  const opened = openForeignTokens(
    { files, clock, timers: harness.timers, httpClient: { request } },
    { authJwks: "https://idp.test/keys", authIssuer: "idp", authAudience: "db", ...flags },
    { log: (_, line) => void logged.push(line) },
  );
  if (!opened.ok) throw new Error(opened.error);
  async function pass(ms: number): Promise<void> {
    await new Promise(setImmediate);
    nowMs += ms;
    await harness.run(ms);
    await new Promise(setImmediate);
  }
  return { tokens: opened.value, check: (token: string) => opened.value?.check(token), issuer, files, logged, pass };
}

const symmetric = rsa.token({}, { alg: "HS256", kid: "h" }).replace(/\.[^.]+$/, "");

test.each([
  ["signed with RS256 is accepted", rsa.token(), ada],
  ["signed with ES256 is accepted", ec.token({}, { typ: "at+jwt" }), ada],
  ["signed with EdDSA is accepted", ed.token({ aud: ["mail", "db"] }), ada],
  ["without a kid header is accepted", ec.token({}, { kid: undefined }), ada],
  ["is accepted, and its claims db, a and gid are ignored", ec.token({ db: "acme", a: "rw", gid: 7 }), ada],
  ["with nbf 60 s in the future is accepted", ec.token({ nbf: 60 }), ada],
  ["with nbf 61 s in the future is rejected", ec.token({ nbf: 61 }), "immature"],
  ["without a sub claim is rejected", ec.token({ sub: undefined }), "incomplete"],
  ["with an empty sub claim is rejected", ec.token({ sub: "" }), "incomplete"],
  ["without an exp claim is rejected", ec.token({ exp: undefined }), "incomplete"],
  ["whose exp claim is a string is rejected", ec.token({ exp: "9000" }), "incomplete"],
  ["from another issuer is rejected", ec.token({ iss: "idp/" }), "issuer"],
  ["without an aud claim is rejected", ec.token({ aud: undefined }), "audience"],
  ["for another audience is rejected", ec.token({ aud: "db2" }), "audience"],
  ["with a cnf claim is rejected", ec.token({ cnf: { jkt: "x" } }), "extension"],
  ["with an unexpected typ header is rejected", ec.token({}, { typ: "logout+jwt" }), "type"],
  ["with a crit header is rejected", ec.token({}, { crit: ["b64"], b64: true }), "extension"],
  ["with the algorithm none is rejected", ec.token({}, { alg: "none" }).replace(/[^.]+$/, ""), "algorithm"],
  ["whose algorithm doesn't match its key is rejected", rsa.token({}, { alg: "RS512" }, "sha512"), "algorithm"],
  [
    "signed with a symmetric key is rejected",
    `${symmetric}.${createHmac("sha256", "abc").update(symmetric).digest("base64url")}`,
    "algorithm",
  ],
  ["signed with an encryption key is rejected", rsa.token({}, { kid: "x" }), "key"],
  ["signed with a 1024-bit RSA key is rejected", weak.token(), "signature"],
  ["that carries its own key in the header is rejected", ed.token({}, { kid: "r", jwk: ed.jwk }), "signature"],
])("an identity provider's JWT %s", async (_, token, expected) => {
  const others = [weak.jwk, { ...rsa.jwk, kid: "x", use: "enc" }, { kty: "oct", kid: "h", k: "YWJj" }];
  expect(await open([rsa.jwk, ec.jwk, ed.jwk, ...others]).check(token)).toEqual(expected);
});

test("a verified token is cached until it expires", async () => {
  const [{ check, pass, tokens }, token] = [open([ec.jwk]), ec.token({ exp: 5 })];
  expect([token, ec.token({ iss: "other" }), "a.b.c"].map((one) => tokens?.isOwn(one))).toEqual([true, false, false]);
  await check(token);
  expect(check(token)).toEqual(ada);
  await pass(5_000);
  expect(check(token)).toBe("expired");
});

test.each([
  ["an unsupported algorithm", ed.token({}, { alg: "HS512" })],
  ["another type", ed.token({}, { typ: "logout+jwt" })],
  ["an extension", ed.token({}, { crit: ["b64"] })],
  ["another audience", ed.token({ aud: "mail" })],
  ["no subject", ed.token({ sub: undefined })],
  ["an expiry in the past", ed.token({ exp: 0 })],
  ["a start in the future", ed.token({ nbf: 8_000 })],
  ["no signature", ed.token().replace(/[^.]+$/, "")],
  ["a wrong signature of a known key", ed.token({}, { kid: "c" })],
])("a JWT with %s doesn't use up the rate-limited JWKS fetch that a rotated key needs", async (_, stray) => {
  const { check, pass, issuer } = open([ec.jwk]);
  await pass(0);
  expect(await check(stray)).not.toBe("keyless");
  issuer.keys = [ec.jwk, rsa.jwk];
  expect([await check(rsa.token()), issuer.fetches]).toEqual([ada, 2]);
});

test("JWTs with unknown keys trigger at most one JWKS fetch in 10 s, and can't be verified in between", async () => {
  const { check, pass, issuer } = open([ec.jwk]);
  await pass(0);
  expect(await Promise.all([check(rsa.token()), check(weak.token())])).toEqual(["key", "keyless"]);
  issuer.keys = [ec.jwk, ed.jwk];
  await pass(9_000);
  expect([await check(ed.token()), issuer.fetches]).toEqual(["keyless", 2]);
  await pass(1_000);
  expect([await check(rsa.token()), issuer.fetches]).toEqual(["key", 2]);
  expect([await check(ed.token()), issuer.fetches]).toEqual([ada, 3]);
});

test("a JWT without a kid header is accepted after the issuer rotates its key", async () => {
  const { check, pass, issuer } = open([ec.jwk]);
  await pass(0);
  issuer.keys = [ed.jwk];
  expect(await check(ed.token({}, { kid: undefined }))).toEqual(ada);
});

test("JWTs signed with a key that left the JWKS are rejected after five minutes, and trigger no fetch", async () => {
  const { check, pass, issuer } = open([ec.jwk, ed.jwk]);
  expect(await check(ed.token())).toEqual(ada);
  issuer.keys = [ec.jwk];
  await pass(300_000);
  expect([await check(ed.token()), await check(ed.token()), issuer.fetches]).toEqual(["key", "key", 2]);
});

test("an outage of the issuer affects only tokens with unknown keys", async () => {
  const { check, pass, issuer, logged } = open(null);
  expect(await check(ec.token())).toBe("keyless");
  issuer.keys = [ec.jwk];
  await pass(10_000);
  issuer.hangs = true;
  const waiting = check(ed.token());
  expect(await check(ec.token())).toEqual(ada);
  await pass(5_000);
  expect(await waiting).toBe("keyless");
  await pass(600_000);
  expect(await check(ec.token())).toEqual(ada);
  expect(logged).toEqual(
    [/found 502/, /^loaded/, /no response in time.*: 1$/].map((line) => expect.stringMatching(line)),
  );
});

test("a JWKS file is reloaded when it changes, unless it is malformed", async () => {
  const { check, pass, files, issuer } = open([ed.jwk], { authJwks: "jwks" });
  files.put("jwks", "{");
  await pass(1_000);
  expect(await check(ed.token())).toEqual(ada);
  files.put("jwks", JSON.stringify({ keys: [ec.jwk] }));
  await pass(1_000);
  expect([await check(ed.token()), await check(ec.token()), issuer.fetches]).toEqual(["key", ada, 0]);
});

test.each([
  [{ authJwks: null }, "must be set together"],
  [{ authIssuer: null }, "must be set together"],
  [{ authAudience: null }, "must be set together"],
  [{ authJwks: "http://localhost.idp.test/keys" }, "only on loopback"],
  [{ authJwks: "https://ada:pw@idp.test/keys" }, "without credentials"],
  [{ authJwks: "missing" }, "no such file"],
  [{ authJwks: "jwks" }, "expected a JSON Web Key Set"],
])("the invalid identity provider flags %j are rejected", (flags, message) => {
  expect(() => open(null, flags)).toThrow(message);
});

test("a provider's claims that look like restrictions are ignored, because its tokens grant nothing", async () => {
  const { check } = open([ec.jwk]);
  expect(await check(ec.token({ tables: { a: [] }, tenant: "acme" }))).toEqual(ada);
});
