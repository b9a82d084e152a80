import { expect, test } from "vitest";
import { FileError, heldFileHint } from "../../../src/core/ports/mod.ts";
import { dirError, listenError } from "../../../src/core/server/error-hints.ts";

test.each([
  ["linux", "choose a port above 1023 with -http-addr"],
  ["windows", "has reserved this port, so choose another one with -http-addr"],
])('the error for a forbidden port on %s includes the hint "%s"', (os, advice) => {
  expect(listenError(new Error("bind: permission denied"), "-http-addr", os)).toContain(advice);
});

test.each([
  ["EPERM", "linux", /^refused; choose a directory that this user can write to$/],
  ["EPERM", "windows", /^refused; .*virus scanner/],
  ["EBUSY", "linux", /^refused$/],
  ["EBUSY", "windows", /^refused; close any program/],
  ["ENOENT", "linux", /^refused$/],
  ["ENOENT", "windows", /^refused; check that the drive/],
  ["EROFS", "windows", /^refused; choose a directory on a writable disk$/],
])("the error %s in the data directory gets the hint that applies on %s, if any", (code, os, advice) => {
  expect(dirError(new FileError(code, "refused"), os)).toMatch(advice);
});

test("a hint that an error message already contains is not appended again", () => {
  const message = `refused; ${heldFileHint}`;
  expect(dirError(new FileError("EBUSY", message), "windows")).toBe(message);
});
