import { expect, test } from "vitest";
import { decodeRejections, encodeRejections, judgeObstacle } from "../../../../src/core/sql/request/mod.ts";

const full = { message: "database or disk is full", code: "SQLITE_FULL", isSuspect: false };
const slow = { message: "execute timeout", code: "SQLITE_INTERRUPT", isSuspect: true };
const busy = { message: "database is locked", code: "SQLITE_BUSY", isSuspect: false };

test.for([
  ["a write beyond a quota that has room", full, { quota: { bytes: 200_000, roomBytes: 150_000 } }, 1, 0],
  ["a write in a full database", full, { quota: { bytes: 200_000, roomBytes: 4096 }, isLastTry: true }, 0, 0],
  ["a write that is larger than a full database", full, { quota: { bytes: 50, roomBytes: 0 } }, 1, 0],
  ["a lack of room without a quota", full, {}, 0, 1],
  ["a fourth timeout", slow, { earlierTries: 3 }, 0, 4],
  ["a fifth timeout", slow, { earlierTries: 4 }, 1, 0],
  ["a timeout at the device's last try", slow, { isLastTry: true }, 1, 0],
  ["a passing obstacle", busy, { earlierTries: 4, isLastTry: true }, 0, 0],
] as const)("%s", ([, obstacle, facts, rejectedCount, tries]) => {
  const usual = { isLastTry: false, earlierTries: 0, writeBytes: 100, quota: null };
  const judged = judgeObstacle({ count: 0, rejections: [], obstacle }, { ...usual, ...facts });
  expect([judged.run.rejections.length, judged.tries]).toEqual([rejectedCount, tries]);
});

test("a rejection's code travels inside its message, so that a leader of 0.8.0 keeps it", () => {
  const rejections = [
    { position: 0, error: "A_B: plain" },
    { position: 1, error: "two\nlines", code: "SQLITE_ERROR" },
  ];
  const encoded = encodeRejections(rejections);
  expect(JSON.parse(encoded)).toEqual([
    ["A_B: plain", [0]],
    ["SQLITE_ERROR\0two\nlines", [1]],
  ]);
  expect(decodeRejections(encoded)).toEqual(rejections);
});
