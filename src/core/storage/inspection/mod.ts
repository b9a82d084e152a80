/** storage/inspection: opens the data directory of a stopped node without changing it. */
export { DraftFiles } from "./draft-files.ts";
export { InspectedDir, membershipAtCheckpoint } from "./inspected-dir.ts";
