import { expect, test } from "vitest";
import { type PlanOptions, planMigration } from "../../../../src/core/client/migrations/plan.ts";

/** `a` is the file a with its original SQL, `a:x` has the SQL x, and `:x` has no name. A second colon adds the edited SQL. */
const parsed = (text: string) =>
  (text.match(/\S+/g) ?? []).map((word, at) => {
    const [name = "", hash = name, editedHash = null] = word.split(":");
    return { number: at + 1, name: name || null, sql: hash, hash, editedHash, isUnordered: name === "R" };
  });

type Facts = PlanOptions & { version?: number; hasTables?: boolean };
type Case = [title: string, record: string, steps: string, facts: Facts, result: string | RegExp, warning?: string];

test.each<Case>([
  ["new files at the end", "a", "a b c", {}, "b c"],
  ["a new file with the SQL of an old one", "a", "a b:a", {}, "a"],
  ["a merge", "a c", "a b c", {}, /b is new, but comes before c/],
  ["a merge out of order", "a c", "a b c d", { outOfOrder: true }, "b d"],
  ["a merge that renumbers", "1:a 2:c", "1:a 2:b 3:c", { outOfOrder: true }, "b", "2 was renamed to 3"],
  ["a new file before an unordered one", "a R", "a b R", {}, "b"],
  ["an edit", "a b", "a:x b c", {}, "c", "a was edited"],
  ["a rename after an edit", "a:a:x", "b:x", {}, "", "a was renamed to b"],
  ["a rename with an edit", "a", "b:x", {}, /a was applied, but is gone/],
  ["a file that is gone from the middle", "a b c", "a c", { allowAhead: true }, /b was applied, but is gone/],
  ["a replaced last file", "a b", "a c", { allowAhead: true }, /b was applied, but is gone/],
  ["a lowered version", "a b", "a b", { version: 1 }, /lacks b, .* -repair 1 .* set PRAGMA user_version=2/],
  ["a lowered version after a merge", "a c b", "a b c", { version: 2 }, /lacks b, .* WHERE position > 2/],
  ["a record without a version", "a b", "a b", { version: 0 }, /recorded: set PRAGMA user_version=2 if/],
  ["a rollback", "a b", "a", {}, /the steps end at 1/, "-allow-ahead"],
  ["an allowed rollback of a merge", "a c b", "a c", { allowAhead: true }, "ahead", "has version 3"],
  ["a squash", "a b", "s c", { repair: 1 }, "c", "removes these from the record: a, b"],
  ["a squash that keeps a later file", "a b c", "s c d", { repair: 1 }, "d", "a, b"],
  ["a squash that reuses names", "1:a 2:b", "1:s 2:c", { repair: 1 }, "c"],
  ["a squash without a record", "", "s c", { version: 5, repair: 1 }, "c", "without running them: s"],
  ["a repeated repair", "s c", "s c:x d", { repair: 1 }, "d", "the repair has no effect"],
  ["a step that was undone by hand", "a b", "a b", { version: 1, repair: 1 }, "b"],
  ["an emptied database", "a b", "a b", { version: 0, hasTables: false }, "a b"],
  ["a repair of an empty database", "", "a", { hasTables: false, repair: 1 }, "a", "is empty"],
  ["a baseline", "", "a b", { baseline: 1 }, "b"],
  ["a late baseline", "a", "a b", { baseline: 1 }, "b", "the baseline has no effect"],
  ["steps without a record", "", "a b c", { version: 2 }, "c"],
  ["a step of an older client", "a", "a b c", { version: 2 }, "c", "without a record: b"],
  ["a merge under an older client", "a c", "a b c", { version: 3 }, /step 3 was applied/],
  ["files that were counted in another order", "", "a b R", { version: 2, countedNames: ["R", "a", "b"] }, "b"],
  ["counted undo scripts", "", "a", { version: 2, countedNames: ["U", "a"] }, ""],
  ["counted undo scripts and a new one", "", "a b", { version: 2, countedNames: ["U", "V", "a", "b"] }, /doesn't tell/],
  ["a counted callback after a new file", "", "a b R", { version: 2 }, /doesn't tell/],
  ["an unrepaired squash", "a b", "s c", {}, /pass -repair 1 .* up to s as applied$/],
  ["an unrepaired squash into two files", "a b c d", "s t d e", {}, /pass -repair 2 .* up to t as applied$/],
  ["a removed file and a new one", "a b c", "a c d", {}, /pass -repair 2 .* up to c as applied$/],
  ["a file that may replace the last", "a b", "a c d", {}, /-repair 2 .* up to c .* -repair 1 .* up to a/],
  ["an unclear count", "", "a b", { version: 2, countedNames: ["U", "V", "a", "b"] }, /-repair 1 .* up to a/],
  ["a step that was recorded without its SQL", "a:811c9dc500000000", "a", {}, "", "move its SQL to a new step"],
  ["a string in the middle", ":a :c", ":a :b :c", {}, /step 2 is new, but comes before step 3/],
  ["an edited string", ":a :a", ":x :a :b", {}, "b", "step 1 was edited"],
  ["an edited string that has moved", ":a :c", ":b :x :c", { outOfOrder: true }, /step 1 was applied/],
  ["strings that get names", ":a :b", "a b c", {}, "c"],
])("the plan for %s", (_, recorded, steps, facts, result, warning) => {
  const record = parsed(recorded);
  const plan = planMigration({ version: record.length, hasTables: true, record, ...facts }, parsed(steps), facts);
  if (result instanceof RegExp)
    expect(plan).toMatchObject({ type: "conflict", message: expect.stringMatching(result) });
  else expect(plan.type === "run" ? plan.pending.map(({ sql }) => sql).join(" ") : plan.type).toBe(result);
  if (warning === undefined) expect(plan.warnings).toEqual([]);
  else expect(plan.warnings.join()).toContain(warning);
});
