import { expect, test } from "vitest";
import { flagToRecord, type VoterFlag } from "../../../../src/core/cluster/settings/cluster-foreign-keys.ts";

test.each<[recorded: boolean | undefined, voters: VoterFlag[], expected: boolean | null]>([
  [undefined, ["unset", "off", "unknown"], null],
  [undefined, ["on"], true],
  [undefined, ["on", "unknown", "unknown"], true],
  [undefined, ["on", "on", "unset"], false],
  [undefined, ["off", "on"], false],
  [false, ["on", "on", "on"], true],
  [false, ["on", "on", "unknown"], null],
  [false, ["on", "unset"], null],
  [false, ["off", "off"], null],
  [true, ["off", "off", "off"], false],
  [true, ["off", "off", "unknown"], null],
  [true, ["off", "unset"], null],
  [true, ["unset"], null],
  [true, ["on"], null],
])("with -fk recorded as %s and the voters %j, the leader records %s", (recorded, voters, expected) => {
  expect(flagToRecord(recorded, voters)).toBe(expected);
});
