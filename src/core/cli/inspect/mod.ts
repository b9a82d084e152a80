/** cli/inspect: checks the data directory of a stopped node, and lists its cluster. */
export { checkOptions, runCheck } from "./run-check.ts";
export { peersOptions, runPeers } from "./run-peers.ts";
