/** sql/statistics: measures clients' statements, for `GET /statements` and the query logs. */

export { QueryLog, type QueryLogSettings } from "./query-log.ts";
export { SlowLog } from "./slow-log.ts";
export * from "./statement-collector.ts";
export * from "./statement-notes.ts";
export * from "./statement-rows.ts";
export { StatementTable } from "./statement-table.ts";
export { summarize } from "./summaries.ts";
