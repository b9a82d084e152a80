import { expect, test } from "vitest";
import { encodeStatement } from "../../../../src/core/client/calls/values.ts";

test("the error for an unsupported parameter value gives the parameter's position or name", () => {
  const insert = (...values: readonly unknown[]) =>
    encodeStatement("INSERT INTO foo VALUES(?, ?)", Object(values), false);
  expect(() => insert(1, undefined)).toThrow(/^value 2 is of type undefined: use null/);
  expect(() => insert(new Date(), 1)).toThrow(/^value 1 is of type Date: /);
  expect(() => insert({ id: 1, age: Number.NaN })).toThrow("the value for age can't be stored: NaN");
});
