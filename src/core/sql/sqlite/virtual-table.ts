/** Properties of a virtual table by its SQL in SQLite's schema: `CREATE VIRTUAL TABLE name USING module(…)`. */

const name = String.raw`(?:"(?:[^"]|"")*"|'(?:[^']|'')*'|\`(?:[^\`]|\`\`)*\`|\[[^\]]*\]|[^\s"'\`[(.]+)`;
const gap = String.raw`(?:\s|--[^\n]*\n|/\*[^]*?\*/)*`;
const using = new RegExp(`^CREATE VIRTUAL TABLE ${gap}${name}${gap}USING${gap}(${name})`, "i");
const contentOption = /[(,]\s*content\s*=\s*(?:''|"")\s*(?=[,)])/i;
const comments = /('[^']*'|"[^"]*")|--[^\n]*|\/\*.*?\*\//gs;

/** Returns the module's name in lower case, or null. */
export function moduleOf(sql: string): string | null {
  const written = using.exec(sql)?.[1];
  return written === undefined ? null : written.replace(/^["'`[]|["'`\]]$/g, "").toLowerCase();
}

/** Returns the suffixes (after `_`) of the table's shadow tables. Null if its module is an extension's, or has none. */
export function innerEndings(sql: string): readonly string[] | null {
  const module = moduleOf(sql);
  if (module === "rtree" || module === "rtree_i32") return ["node", "rowid", "parent"];
  if (module !== "fts5") return null;
  const options = sql.replace(comments, "$1");
  const hasContent = !/[(,]\s*content\s*=/i.test(options) || /[(,]\s*contentless_unindexed\s*=\W*1/i.test(options);
  const hasSizes = !/[(,]\s*columnsize\s*=\W*0/i.test(options);
  return ["data", "idx", "config", ...(hasContent ? ["content"] : []), ...(hasSizes ? ["docsize"] : [])];
}

/**
 * Virtual table modules that stay available, as in rqlite's build. The others reveal statements of other requests
 * (`sqlite_stmt`), raw pages (`sqlite_dbpage`) or the VM's programs.
 */
export const builtInModules: readonly string[] = ["fts5", "fts5vocab", "rtree", "rtree_i32", "dbstat"];

/** Returns whether SQLite itself has the table's module. */
export function isBuiltIn(sql: string): boolean {
  return builtInModules.includes(moduleOf(sql) ?? "");
}

/** For a table of a built-in module: whether it only exposes the content of other tables. */
export function isDerived(sql: string): boolean {
  return moduleOf(sql) !== "fts5";
}

/** Returns whether the table is a contentless FTS5 table, whose content can't be read back. */
export function isContentless(sql: string): boolean {
  return contentOption.test(sql);
}
