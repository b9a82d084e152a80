/** storage/databases: named databases, whose pages are rows of the first database. */
export { carryOut, finishLoad, hasNamedDatabases, loadEntry, vacuumRefusal } from "./catalogue.ts";
export { DatabasePages, pagesOf } from "./database-pages.ts";
export { DatabaseRows, orUnusable, pgnoMax, type StoredDatabase, UnusableDatabase } from "./database-rows.ts";
export { attachedPages, NamedConnection, type ShownDatabase, timeoutMsOf } from "./named-connection.ts";
