/**
 * rqlite ignores unknown keys in a configuration file, and people use that for notes. But a setting that is ignored can leave a backup
 * unencrypted, or send it to another store. So a key is accepted only if it reads as a note, and even then it is logged.
 */
import { done, failed, type JsonObject, type Outcome, resembledKey } from "../../base/mod.ts";

type Verdict = { readonly type: "note" } | { readonly type: "setting"; readonly similar: string | null };

/** Keys that say that they are notes, such as `comment2`, `sse_note`, `_owner` and `//`. */
const noteKey = /^(?![a-z])|^x-|(?:^|[_ -])(?:comment|note|description|remark)s?[\d_]*$|^comment/;
/** Parts of the names of settings, here and in other backup tools. */
const settingWord =
  /crypt|kms|^sse|cipher|algorithm|recipient|key|secret|token|passw|credential|profile|role|acl|class|endpoint|host|region|bucket|prefix|path|dir$|compress|vacuum|timestamp|timeout|interval|schedule|keep|retain|retention/;

/** `absent` are the settings that the object could have but lacks, one of which a misspelled key would stand for. */
function judge(key: string, value: unknown, absent: readonly string[]): Verdict {
  const name = key.toLowerCase();
  if (noteKey.test(name) || value === null || value === "") return { type: "note" };
  const similar = resembledKey(key, absent);
  const isNote = typeof value === "string" && similar === null && !settingWord.test(name);
  return isNote ? { type: "note" } : { type: "setting", similar };
}

/** Returns a log line for each note among the keys that are not `known`, or fails at the first that looks like a setting. */
export function checkKeys(object: JsonObject, known: readonly string[], where: string): Outcome<readonly string[]> {
  const given = new Set(Object.keys(object).map((key) => key.toLowerCase()));
  const absent = known.filter((setting) => !given.has(setting));
  const warnings: string[] = [];
  for (const [key, value] of Object.entries(object)) {
    if (known.includes(key.toLowerCase())) continue;
    const verdict = judge(key, value, absent);
    const unknown = `unknown key ${JSON.stringify(key)} ${where}`;
    if (verdict.type === "setting") {
      const hint = verdict.similar === null ? `known: ${known.join(", ")}` : `did you mean "${verdict.similar}"?`;
      return failed(`${unknown} (${hint}). Correct or remove it, or begin its name with _ if it is a note`);
    }
    warnings.push(`ignoring the ${unknown}`);
  }
  return done(warnings);
}
