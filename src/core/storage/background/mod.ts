/** storage/background: the background thread's work: checkpoints, images, and checks of databases. */
export { inspectFolder, readMembership } from "./folder-inspection.ts";
export { extractDatabase, type VerifiedFile, verifyFile } from "./verify-file.ts";

// Each thread loads only its own program.
export const importBackgroundProgram = (): Promise<typeof import("./background-program.ts")> =>
  import("./background-program.ts");
