/** storage/inspection: opens the data directory of a stopped node without changing it. */
export { InspectedFolder, membershipAtCheckpoint } from "./inspected-folder.ts";
