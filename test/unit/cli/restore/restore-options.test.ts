import { expect, test } from "vitest";
import { restoreCommand, restoreOptions } from "../../../../src/core/cli/restore/restore-options.ts";
import { parseFlags } from "../../../../src/core/config/mod.ts";

function read(line: string): unknown {
  const parsed = parseFlags(restoreOptions, line.split(" ").filter(Boolean));
  if (!parsed.ok) return parsed.error;
  const order = restoreCommand(parsed.value);
  return order.ok ? order.value : order.error;
}

test("quolite restore parses its backup URL, restore target, output file and other flags", () => {
  expect(read("-o a u")).toEqual({
    url: "u",
    target: { type: "newest" },
    output: "a",
    replaces: false,
    skipsExisting: false,
    allowsNoReplica: false,
    identityFiles: [],
    verifies: false,
  });
  expect(read("-identity a -identity= -identity b -list u")).toMatchObject({ identityFiles: ["a", "b"] });
  expect(read("-verify backup.json")).toMatchObject({ url: "backup.json", output: null, verifies: true });
  expect(read("-force -txid 000000000000000a -o a u")).toMatchObject({
    target: { type: "txid", txid: 10 },
    replaces: true,
  });
  expect(read("-timestamp 2026-01-31T09:30:00Z -o a u")).toMatchObject({ target: { type: "time" } });
  expect(read("-list u")).toMatchObject({ output: null });
  for (const flag of ["-d", "--database"]) expect(read(`${flag} acme -o a u`)).toMatchObject({ database: "acme" });
});

test.each([
  ["", "the replica's URL is missing"],
  ["u -o a", "expected the URL to come last, found more arguments: -o a"],
  ["u", "-o FILE is missing"],
  ["-verify -o a u", "can't be used with -o, -d or -list"],
  ["-verify -d a u", "can't be used with -o, -d or -list"],
  ["-verify -list u", "can't be used with -o, -d or -list"],
  ["-verify -txid 000000000000000a backup.json", "need a replica's URL"],
  ["-verify -if-replica-exists u", "need -o FILE"],
  ["-list -if-db-not-exists u", "need -o FILE"],
  ["-identity AGE-SECRET-KEY-1A -identity a -list u", "not a key"],
  ["-list -o a u", "-list writes no file"],
  ["-txid 000000000000000a -timestamp 2026-01-31T09:30:00Z -o a u", "can't be used together"],
  ["-txid 10 -o a u", 'found "10"'],
  ["-txid 2026-01-31T09:30:00Z -o a u", "is a time: use -timestamp"],
  ["-timestamp 000000000000000a -o a u", "is a TXID: use -txid"],
])('quolite restore rejects the arguments "%s"', (line, reason) => {
  expect(read(line)).toContain(reason);
});
