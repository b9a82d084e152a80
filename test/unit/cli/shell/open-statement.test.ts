import fc from "fast-check";
import { expect, test } from "vitest";
import { isOpen, statementsOf } from "../../../../src/core/cli/shell/open-statement.ts";

const trigger = "CREATE TRIGGER t AFTER INSERT ON u BEGIN SELECT CASE WHEN 1 THEN 2 END;";
const statement = fc.constantFrom(
  "SELECT 'a;''b', \"c;\", `d;`, [e;]",
  "SELECT 1 /* it's; */ + 2",
  "-- it's;\nEND",
  "INSERT INTO t VALUES('--', '/*')",
  `${trigger} DELETE FROM u; /* ; */ END`,
);

test("the shell splits a script into its statements, ignoring semicolons in quotes, comments and triggers", () => {
  const separator = fc.constantFrom(";", " ;\n", ";;", "; /* nothing */ ;");
  fc.assert(
    fc.property(fc.array(statement), separator, (statements, between) => {
      expect(statementsOf(statements.join(between))).toEqual(statements);
      expect(isOpen(statements.join(between))).toBe(false);
    }),
    { seed: 1 },
  );
});

test.each([trigger, `BEGIN; ${trigger}`, "SELECT 1, -- more"])(
  "the shell treats %j as an incomplete statement",
  (sql) => {
    expect(isOpen(sql)).toBe(true);
  },
);
