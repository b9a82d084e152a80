/** Finds the modules, collations and functions that a loaded schema needs, but that only another application's SQLite has. */

/**
 * Lists tables and views, each with statements that fail to prepare if they or their indexes and triggers need such a part. A statement reports
 * only one error, so defaults get statements of their own. `table_xinfo` fails for a broken view or virtual table, so it is asked about neither.
 */
export const schemaProbes = `
  WITH object AS (SELECT type || ' ' || name AS label, name, format('"%w"', name) AS quoted, rootpage FROM sqlite_schema WHERE type IN ('table', 'view')),
    stored AS MATERIALIZED (SELECT * FROM object WHERE rootpage > 0),
    field AS (SELECT label, quoted, x.* FROM stored CROSS JOIN pragma_table_xinfo(stored.name) x WHERE NOT hidden)
  SELECT label, format(value, quoted) FROM object, json_each('["SELECT DISTINCT * FROM %s", "INSERT INTO %s DEFAULT VALUES", "DELETE FROM %s"]')
  UNION ALL SELECT label, format('UPDATE %s SET %s', quoted, group_concat(format('"%w" = NULL', name))) FROM field GROUP BY label
  UNION ALL SELECT label, 'SELECT ' || dflt_value FROM field WHERE instr(dflt_value, '(')`;

const missingPart = /^(no such (module|tokenizer|collation sequence)|unknown function): /;

/** Returns the warning for a probe's error, or none if the error has another cause. SQLite has two messages for a missing function. */
export function missingPartWarning(label: string, error: string): readonly string[] {
  const message = error.replace(/^no such function: (.*)/s, "unknown function: $1()");
  return missingPart.test(message) ? [`${label}: ${message}`] : [];
}

/** Maximum findings listed in a warning. A schema may have some for each of its tables. */
const findingsMax = 10;

/** Returns the warning about a load, which has each finding once, or null if there are none. */
export function warningOf(findings: readonly string[]): string | null {
  const distinct = [...new Set(findings)];
  const rest = distinct.length - findingsMax;
  return [...distinct.slice(0, findingsMax), ...(rest > 0 ? [`and ${rest} more`] : [])].join("; ") || null;
}
