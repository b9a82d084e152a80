import { expect, test } from "vitest";
import { databaseIdentity } from "../../../../src/core/base/mod.ts";
import { type AdmissionFacts, decideAdmission, judgeAgain } from "../../../../src/core/edge/hub/admission.ts";
import { abilities } from "../../../../src/core/peers/wire/mod.ts";

const hello = { secret: "qlt_1", version: "v1.0.0", abilities };
const tokenWith = (...permissions: readonly string[]) => ({ name: "till", permissions: new Set(permissions) });
const lastPlace: AdmissionFacts = {
  hello,
  hasClusterKey: true,
  verifiesPeers: true,
  token: tokenWith("replicate"),
  database: null,
  isCurrent: true,
  guestsOfToken: 3,
  guests: 9,
  guestsMax: 10,
};

const database = { name: "acme", identity: databaseIdentity(7) };
const bound = {
  token: { ...tokenWith("replicate"), database: "acme" },
  database,
};

test.each<[string, Partial<AdmissionFacts>, RegExp]>([
  ["the last free place", {}, /^till$/],
  ["the permission all", { token: tokenWith("all") }, /^till$/],
  ["a newer device", { hello: { ...hello, abilities: [...abilities, "later"] } }, /^till$/],
  ["no cluster key", { hasClusterKey: false, isCurrent: false }, /^refused.*-cluster-key/],
  ["unverified peers", { verifiesPeers: false }, /^refused.*-node-verify-client/],
  ["another kind of secret", { hello: { ...hello, secret: "qla_1" } }, /^refused.*POST \/tokens/],
  ["an outdated node, which may lack a new token", { isCurrent: false, token: "nobody" }, /^unavailable/],
  ["a token that can't be checked", { token: "unavailable" }, /^unavailable/],
  ["an unknown token at a full node", { token: "nobody", guests: 10 }, /^refused.*withdrawn/],
  ["an expired token", { token: "expired" }, /^refused.*expired/],
  ["a bound token", bound, /^till$/],
  ["a bound token with all", { ...bound, token: { ...tokenWith("all"), database: "acme" } }, /^refused.*itself/],
  ["a bound token whose database was not found", { ...bound, database: null }, /^unavailable/],
  ["a rename during the admission", { ...bound, database: { ...database, name: "other" } }, /^unavailable/],
  ["other permissions", { token: tokenWith("query", "backup", "join") }, /^refused.*lacks/],
  [
    "a missing ability",
    { hello: { ...hello, abilities: abilities.filter((name) => name !== "database-guests") } },
    /^refused.*v1.0.0 is too old/,
  ],
  ["a fifth device", { guestsOfToken: 4 }, /^refused.*4 devices/],
  ["a full node", { guests: 10 }, /^refused.*maximum of 10/],
])("admission with %s", (_, facts, expected) => {
  const admission = decideAdmission({ ...lastPlace, ...facts });
  expect(admission.ok ? admission.value : `${admission.error.type}: ${admission.error.reason}`).toMatch(expected);
});

test("a guest has to connect again after its database was renamed", () => {
  expect(judgeAgain(bound.token, database).ok).toBe(true);
  expect(judgeAgain({ ...bound.token, database: "other" }, database)).toMatchObject({
    error: { reason: "its database was renamed" },
  });
});
