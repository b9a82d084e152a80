/** sql/dump: a database as SQL text, and such a text into a database. */
export { abandonedDump, DumpLoad } from "./dump-load.ts";
export { SqlDump } from "./sql-dump.ts";
export { quotedText } from "./sql-literal.ts";
