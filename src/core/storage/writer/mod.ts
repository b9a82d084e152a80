/** storage/writer: runs writes and logs their pages, in the engine thread or inline. */
export type { DirectEffect, DirectWrite } from "../../sql/executor/mod.ts";
export type { InlineWriter, InlineWriterOptions } from "./inline-writer.ts";
export { abortMessageOf, createJob, failureOf, foreignKeysIn, isTimeout, type Job, settleFailure } from "./job.ts";
export { isOpen } from "./job-state.ts";
export { RequestKeys } from "./request-keys.ts";
export { RowCapture } from "./row-capture.ts";
export { TableCatalog } from "./table-catalog.ts";

// Imported lazily, so that each thread loads only its own code.
export const importEngineWorker = (): Promise<typeof import("./engine-worker.ts")> => import("./engine-worker.ts");
export const importInlineWriter = (): Promise<typeof import("./inline-writer.ts")> => import("./inline-writer.ts");
