/** storage/background: the background thread's work: checkpoints, images, and verification of databases. */
export type { Extraction, ExtractionData, ExtractionReply } from "./extraction-worker.ts";
export type { VerifiedFile } from "./verify-file.ts";

// Imported lazily, so that each thread and each command loads only its own code.
export const importDirInspection = (): Promise<typeof import("./dir-inspection.ts")> => import("./dir-inspection.ts");
export const importDirSalvage = (): Promise<typeof import("./dir-salvage.ts")> => import("./dir-salvage.ts");
export const importFileChecks = (): Promise<typeof import("./verify-file.ts")> => import("./verify-file.ts");
export const importBackgroundWorker = (): Promise<typeof import("./background-worker.ts")> =>
  import("./background-worker.ts");
export const importExtraction = (): Promise<typeof import("./extraction-worker.ts")> =>
  import("./extraction-worker.ts");
