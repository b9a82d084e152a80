/** sql/statistics: measures clients' statements, for `GET /statements` and the slow query log. */

export { SlowLog } from "./slow-log.ts";
export * from "./statement-collector.ts";
export * from "./statement-notes.ts";
export * from "./statement-rows.ts";
export { StatementTable } from "./statement-table.ts";
export { summarize } from "./summaries.ts";
