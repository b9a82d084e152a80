/** storage/reader: runs reads, backups and open transactions on snapshots, in reader threads or inline. */
export type { DirectRow } from "../../sql/results/mod.ts";
export type { DirectRead, InlineReader, InlineReaderOptions } from "./inline-reader.ts";

// Imported lazily, so that each thread loads only its own code.
export const importReaderWorker = (): Promise<typeof import("./reader-worker.ts")> => import("./reader-worker.ts");
export const importInlineReader = (): Promise<typeof import("./inline-reader.ts")> => import("./inline-reader.ts");
