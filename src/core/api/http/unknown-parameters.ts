import type { HttpConfig } from "./config.ts";
import { type Parameters, similarParameter } from "./parameters.ts";
import type { Target } from "./target.ts";

/** Limits on the names that are logged, so that clients can't flood the log. */
const namesMax = 100;
const nameLengthMax = 40;

/** Returns a function that logs each unknown URL parameter once, because a misspelt one is otherwise ignored, as in rqlite. */
export function unknownParameterLog({ notice }: Pick<HttpConfig, "notice">): (target: Target) => void {
  const logged = new Set<string>();
  return ({ path, parameters }) => {
    if (!parameters.ok) return;
    for (const name of parameters.value.unknownNames) {
      if (logged.size >= namesMax || logged.has(name) || name.length > nameLengthMax) continue;
      logged.add(name);
      const similar = similarParameter(name);
      const advice = similar === null ? "" : `; did the client mean ${similar}?`;
      notice(`unknown parameter ${JSON.stringify(name)} in the URL of ${JSON.stringify(path)} is ignored${advice}`);
    }
  };
}

/** Also matches `queue?db`, where a second `?` was typed instead of `&`. */
const isForDatabase = (name: string): boolean =>
  /(?:^|\?)(?:(?:db|database)(?:[_-]?name)?|namespace)$/i.test(name.trim());

/** Returns the parameter with which a request tries to name a database, if it has no `db`. */
export const strayDatabaseWord = ({ database, unknownNames }: Parameters): string | null =>
  database === null ? (unknownNames.find(isForDatabase) ?? null) : null;
