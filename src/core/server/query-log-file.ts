/** Reads the configuration file of `-query-log`, which has rqlite's names and defaults. */
import { done, failed, type Outcome, resembledKey } from "../base/mod.ts";
import { durationMs, flag, parseConfig, parseObject } from "../base/schema/mod.ts";
import type { QueryLogSettings } from "../sql/statistics/mod.ts";

const fields = { min_duration: durationMs, no_expanded_sql: flag };
const defaultDurationMsMin = 1_000;

/** `ignored` is called with each unknown key that can't be meant as a setting, such as a comment. */
export function parseQueryLogFile(text: string, ignored: (key: string) => void): Outcome<QueryLogSettings> {
  const file = parseConfig(text);
  if (!file.ok) return file;
  const unknownKeys: string[] = [];
  const parsed = parseObject(fields, file.value, (key) => unknownKeys.push(key));
  if (!parsed.ok) return parsed;
  for (const key of unknownKeys) {
    // A misspelled `no_expanded_sql` would put values into the log.
    const meant = resembledKey(key, Object.keys(fields));
    if (meant !== null) return failed(`unknown member ${JSON.stringify(key)}: did you mean "${meant}"?`);
    ignored(key);
  }
  const { min_duration: durationMsMin = defaultDurationMsMin, no_expanded_sql: hidesValues } = parsed.value;
  if (durationMsMin < 0) return failed("querylog: min_duration must not be negative");
  return done({ durationMsMin, showsValues: !hidesValues });
}
