/** requests/audit: logs who has changed the schema, who was refused, and whose statement was slow. */

export { clientName, type Members, type Sender } from "./sender.ts";
export { type CommitOutcome, StatementLog } from "./statement-log.ts";
