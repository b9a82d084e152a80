import { expect, test } from "vitest";
import { expandEnv } from "../../../src/core/base/mod.ts";

const env = (name: string): string | undefined => ({ NAME: "x", A_1: "y" })[name];

// As Go's os.ExpandEnv does it.
test.each([
  ["$NAME/${NAME}/$A_1.", "x/x/y."],
  ["$MISSING|${MISSING}", "|"],
  ["$$ $1x ${} ${NAME", " x  NAME"],
  ["5$ and $/ and $", "5$ and $/ and $"],
  ["${NAME:-other}", ""],
])("environment variables in %j are expanded as Go's os.ExpandEnv does", (text, expanded) => {
  expect(expandEnv(text, env)).toBe(expanded);
});
