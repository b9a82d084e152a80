import { expect, test } from "vitest";
import { type PlanOptions, planMigration } from "../../../../src/core/client/migrations/plan.ts";

/** `a` is the file a with its original SQL, `a:x` has the SQL x, and `:x` has no name. A second colon adds an accepted edit, and `?` is unreadable. */
const parsed = (text: string) =>
  (text.match(/\S+/g) ?? []).map((word, at) => {
    const [name = "", hash = name, editedHash = null] = word.split(":");
    const facts = { isUnordered: name === "R", isReadable: hash !== "?", matches: (other: string) => other === hash };
    return { number: at + 1, name: name || null, sql: hash, hash, editedHash, ...facts };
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
  ["an edit", "a b", "a:x b c", {}, /of a was edited .* -repair 1 /],
  ["two edits", "a b c", "a:x b:y c", {}, /of a, b was edited .* -repair 2 /],
  ["a repaired edit", "a b", "a:x b c", { repair: 1 }, "c"],
  ["an edit after the repaired steps", "a b", "a b:x", { repair: 1 }, /of b was edited/],
  ["an edit in a rollback", "a b", "a:x", { allowAhead: true }, /of a was edited/, "has version 2"],
  ["an edit that an earlier release has accepted", "a:a:x", "a:x b", {}, "b"],
  ["an accepted edit that is undone", "a:a:x", "a b", {}, "b"],
  ["another edit after an accepted one", "a:a:x", "a:y", {}, /of a was edited/],
  ["an applied file that can't be read", "a", "a:? b", {}, "b"],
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
  ["a squash without a record", "", "s c", { version: 5, repair: 1 }, "c"],
  ["a repeated repair", "s c", "s c d", { repair: 1 }, "d", "the repair has no effect"],
  ["a step that was undone by hand", "a b", "a b", { version: 1, repair: 1 }, "b"],
  ["an emptied database", "a b", "a b", { version: 0, hasTables: false }, "a b"],
  ["a repair of an empty database", "", "a", { hasTables: false, repair: 1 }, "a", "is empty"],
  ["an empty database with a version", "", "a b", { version: 1, hasTables: false }, "a b"],
  ["tables without a record", "", "a b", {}, /no record of its steps: pass -baseline N/],
  ["a version without a record", "", "a b c", { version: 2 }, /up to b: pass -baseline 2 .* or -baseline 0/],
  ["a version that counts steps", "", "a b c", { version: 2, baseline: 2 }, "c"],
  ["a version of the application", "", "a b c", { version: 2, baseline: 0 }, "a b c"],
  ["a version that can't count the steps", "", "a b", { version: 7, baseline: 1 }, "b"],
  ["a baseline below the version", "", "a b c", { version: 2, baseline: 1 }, /baseline 1 can't be .* -repair 1$/],
  ["a baseline above the version", "", "a b c", { version: 2, baseline: 3 }, /baseline 3 can't be right/],
  ["a version above the record", "a", "a b c", { version: 2 }, /user_version=1 if .* -repair 2 .* up to b/],
  ["a repaired version above the record", "a", "a b c", { version: 2, repair: 2 }, "c", "without running them: b"],
  ["a baseline", "", "a b", { baseline: 1 }, "b"],
  ["a late baseline", "a", "a b", { baseline: 1 }, "b", "the baseline has no effect"],
  ["an unrepaired squash", "a b", "s c", {}, /pass -repair 1 .* up to s as applied$/],
  ["an unrepaired squash into two files", "a b c d", "s t d e", {}, /pass -repair 2 .* up to t as applied$/],
  ["a removed file and a new one", "a b c", "a c d", {}, /pass -repair 2 .* up to c as applied$/],
  ["a file that may replace the last", "a b", "a c d", {}, /-repair 2 .* up to c .* -repair 1 .* up to a/],
  ["a string in the middle", ":a :c", ":a :b :c", {}, /step 2 is new, but comes before step 3/],
  ["an edited string", ":a :a", ":x :a :b", {}, /of step 1 was edited/],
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
