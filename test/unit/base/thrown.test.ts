import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { codeOf, messageOf } from "../../../src/core/base/mod.ts";

test("an error of another vm context has its message and code", () => {
  const error: unknown = runInNewContext(`Object.assign(new TypeError("no such file"), { code: "ENOENT" })`);
  expect(error).not.toBeInstanceOf(Error);
  expect([messageOf(error), codeOf(error)]).toEqual(["no such file", "ENOENT"]);
});

test("a value that is no error is a message without a code", () => {
  expect([messageOf(7), codeOf({ code: "ENOENT" }), codeOf(Object.assign(new Error("x"), { code: 7 }))]).toEqual([
    "7",
    "",
    "",
  ]);
});
