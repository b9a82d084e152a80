import * as fc from "fast-check";
import { expect, test } from "vitest";
import { databaseIdentity, logIndex } from "../../../../src/core/base/mod.ts";
import { checkStatements, onlyAtHub } from "../../../../src/core/edge/hub/guest-statements.ts";
import { type CallArguments, readArguments, writeArguments } from "../../../../src/core/peers/wire/mod.ts";
import { internalOptions, oneDatabaseRefusals } from "../../../../src/core/service/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { optionsOf, withKey } from "../../../../src/core/sql/results/mod.ts";
import { falseCalls } from "../../../support/false-calls.ts";
import { Rng } from "../../../support/rng.ts";

type Statements = CallArguments["statements"];
const plain: Statements = { kind: kinds.execute.json, requestOptions: internalOptions("weak"), write: null };
const write = { id: 7n, sinceIndex: logIndex(1), term: 1, isRetry: false };
const keyed = (key: string, seq: number | null) => ({ requestOptions: withKey(plain.requestOptions, { key, seq }) });
const till = { token: "till", database: null };
const tillOf = (name: string, identity: number) => ({
  ...till,
  database: { name, identity: databaseIdentity(identity) },
});
const check = (args: Partial<Statements>, body = "", guest: Parameters<typeof checkStatements>[2] = till) =>
  checkStatements({ ...plain, ...args }, new TextEncoder().encode(body), guest);

test.each<[string, Partial<Statements>, string, string]>([
  ["a load", { kind: kinds.load.text }, "", onlyAtHub],
  ["a catalog command", { kind: kinds.catalog }, "", onlyAtHub],
  ["a key beside a forward ID", { ...keyed("0:a", 1), write }, "", "found both"],
  ["a query with a forward ID", { kind: kinds.query.json, write }, "", "only a write"],
  ["a malformed baton", { kind: kinds.execute.transaction }, "x text\nSELECT 1", "baton"],
  ["a truncated batch", { kind: kinds.execute.batch }, "\0", "batch"],
  ["a batch of countless empty writes", { kind: kinds.execute.batch }, "\0".repeat(300_000), "at most 65536"],
])("a guest can't send %s", (_, args, body, error) => {
  expect(check(args, body)).toEqual({ ok: false, error: expect.stringContaining(error) });
});

test("a guest can continue a transaction", () => {
  expect(check({ kind: kinds.execute.transaction }, `1.${"a".repeat(32)}.1.5 text\nSELECT 1`).ok).toBe(true);
});

test.each([
  ["0:order", null, "4:tillorder"],
  ["0:counter", 3, "4:tillcounter"],
  ["5:adminorder", null, "4:till5:adminorder"],
  ["0:quolite-at-12", 3, "0:quolite-at-12"],
])("the key %s with the number %s becomes %s", (sent, seq, key) => {
  expect(check(keyed(sent, seq))).toMatchObject({
    value: { requestOptions: { options: { once: { idempotencyKey: { key, seq } } } } },
  });
});

test("a guest doesn't choose its forward ID, which stays the same under a new token", () => {
  expect(check({ write })).not.toMatchObject({ value: { write } });
  expect(check({ write })).toEqual(check({ write }, "", { ...till, token: "renewed" }));
});

test("the statements of a bound guest are confined to its database, and must name none", () => {
  const options = { target: { database: "acme", identity: 7, isConfined: true } };
  expect(check({}, "", tillOf("acme", 7))).toMatchObject({ value: { requestOptions: { options } } });
  const requestOptions = internalOptions("weak", optionsOf({ database: "other" }));
  expect(check({ requestOptions }, "", tillOf("acme", 7))).toEqual({
    ok: false,
    error: oneDatabaseRefusals.namedDatabase,
  });
});

test("a forward ID belongs to one tenant, whatever that is called", () => {
  const idIn = (name: string, identity: number) => {
    const checked = check({ write }, "", tillOf(name, identity));
    return checked.ok && checked.value.write?.id;
  };
  expect(idIn("acme", 7)).toBe(idIn("renamed", 7));
  expect(idIn("acme", 7)).not.toBe(idIn("acme", 8));
});

test("the leader gets bounded timeouts and no hidden option through a follower", async () => {
  const relay = (seed: number): void => {
    const calls = falseCalls(new Rng(seed, "statements"), { term: 2, index: 9, baton: "" });
    for (const name of ["statements", "pipeline", "databases", "once", "import"] as const) {
      const call = calls.find((one) => one.name === name);
      const read = readArguments(name, call?.args);
      const checked = read.ok ? checkStatements(read.value, new Uint8Array(call?.body ?? []), till) : read;
      if (!checked.ok) continue;
      expect(readArguments(name, writeArguments(name, checked.value))).toEqual(checked);
      const { timeoutMs, options } = checked.value.requestOptions;
      expect([timeoutMs, options.limits.dbTimeoutMs].every((ms) => ms >= 0 && ms < 2 ** 31)).toBe(true);
    }
  };
  await fc.assert(fc.property(fc.nat(), relay), { numRuns: 200 });
});
