/** edge/marks: what the hub's marks in a guest's copy say about its outbox, including which confirmed writes the hub has lost. */
export { type CopiedMark, CopyReads, type LocalStatements } from "./copy-reads.ts";
export { LostWrites } from "./lost-writes.ts";
