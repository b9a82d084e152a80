import { expect, test } from "vitest";
import { parseQueryLogFile } from "../../../src/core/server/query-log-file.ts";

const parse = (text: string) => parseQueryLogFile(text, () => undefined);

test.each([
  ["{}", 1000, true],
  ['{"min_duration": 0}', 0, true],
  ['{"min_duration": 500000, "no_expanded_sql": true}', 0.5, false],
  ['{"Min_Duration": "2s", "note": "for a week"}', 2000, true],
])("the query log's file %s sets the least duration to %d ms", (text, durationMsMin, showsValues) => {
  expect(parse(text)).toEqual({ ok: true, value: { durationMsMin, showsValues } });
});

test.each([
  ['{"min_duration": -1}', "min_duration must not be negative"],
  ['{"no_expand_sql": true}', 'did you mean "no_expanded_sql"?'],
  ['{"no_expanded_sql": "yes"}', "expected true or false"],
  ["[]", "expected a JSON object"],
])("the query log's file %s is refused", (text, cause) => {
  expect(parse(text)).toEqual({ ok: false, error: expect.stringContaining(cause) });
});
