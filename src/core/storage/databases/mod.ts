/** storage/databases: named databases, whose pages are rows of the first database. */
export { carryOut, vacuumRefusal } from "./catalogue.ts";
export { DatabasePages } from "./database-pages.ts";
export { DatabaseRows, type StoredDatabase } from "./database-rows.ts";
export { NamedConnection, type ShownDatabase, timeoutMsOf } from "./named-connection.ts";
