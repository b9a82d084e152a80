import { expect, test } from "vitest";
import { decodeRights } from "../../../../src/core/server/tokens/stored-rights.ts";
import { planChange, successorOf, type TokenRows } from "../../../../src/core/server/tokens/token-change.ts";

const hourMs = 3_600_000;
const till = { name: "till", hash: "a", db: "shop", perms: "query", expires: 10 * hourMs, subject: null };
const plain: TokenRows = { token: till, formers: [] };

function changed(old: TokenRows, body: object, newHash = "b", nowMs = 0): TokenRows {
  const planned = planChange(old, body, newHash, nowMs);
  if (!planned.ok) throw new Error(planned.error.message);
  return planned.value;
}

test("a change keeps what it doesn't name, and null removes a restriction", () => {
  const tables = { t: ["read"] };
  const limited = changed(plain, { tables });
  expect({ ...limited.token, perms: decodeRights(limited.token.perms) }).toEqual({
    ...till,
    perms: { perms: ["query"], tables },
  });
  expect(decodeRights(changed(limited, { perms: ["query", "ui"] }).token.perms)).toEqual({
    perms: ["query", "ui"],
    tables,
  });
  expect(changed(limited, { tables: null, expires: null }).token).toEqual({ ...till, expires: null });
});

test("no rotation prolongs an old secret, and an overlap of zero ends them all", () => {
  const endsOf = ({ formers }: TokenRows) =>
    formers.map((row) => [row.hash, Number(row.expires) / hourMs, successorOf(row)]);
  const first = changed(plain, { rotate: "100h", expires: "200h" });
  expect(endsOf(first)).toEqual([["a", 10, "b"]]);
  const second = changed(first, { rotate: "20h" }, "c", hourMs);
  expect(endsOf(second)).toEqual([
    ["a", 10, "c"],
    ["b", 21, "c"],
  ]);
  expect(endsOf(changed(second, { expires: null }, "d", 10 * hourMs))).toEqual([["b", 21, "c"]]);
  expect(changed(second, { rotate: "0s" }, "d", hourMs)).toMatchObject({ token: { hash: "d" }, formers: [] });
});

const limited = changed(plain, { tables: { t: ["read"] } });
const defaultOnly = {
  token: { ...till, db: null, perms: `${limited.token.perms},restricted:default-database` },
  formers: [],
};
const rotatedOften = [..."bcdefghi"].reduce((old, hash) => changed(old, { rotate: "1h" }, hash), plain);

test.for<[string, TokenRows, object]>([
  ["expected a JSON object with some of", plain, {}],
  ['but no "table"', plain, { table: {} }],
  ["db can't change", plain, { db: null }],
  ["subject can't change", plain, { subject: "pod" }],
  ["perms must be a list", plain, { perms: null }],
  ["must be a duration", plain, { rotate: null }],
  ["must be a duration", plain, { rotate: "-1h" }],
  ["but not all", limited, { perms: ["all"] }],
  ["replicate copies every table", limited, { perms: ["query", "replicate"] }],
  ["needs tables", defaultOnly, { tables: null }],
  ["no secret to rotate", { token: { ...till, subject: "pod" }, formers: [] }, { rotate: "1h" }],
  ["has expired", { token: { ...till, expires: 0 }, formers: [] }, { rotate: "1h" }],
  ["already has 8 old secrets", rotatedOften, { rotate: "1h" }],
])("refuses with %j", ([message, old, body]) => {
  expect(() => changed(old, body, "z")).toThrow(message);
});
