import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { codeOf, messageOf } from "../../../src/core/base/mod.ts";

test("messageOf and codeOf read an error from another vm context", () => {
  const error: unknown = runInNewContext(`Object.assign(new TypeError("no such file"), { code: "ENOENT" })`);
  expect(error).not.toBeInstanceOf(Error);
  expect([messageOf(error), codeOf(error)]).toEqual(["no such file", "ENOENT"]);
});

test("messageOf stringifies a thrown non-error, and codeOf returns only string codes of errors", () => {
  expect([messageOf(7), codeOf({ code: "ENOENT" }), codeOf(Object.assign(new Error("x"), { code: 7 }))]).toEqual([
    "7",
    "",
    "",
  ]);
});
