/** requests/node: owns a node's requests in flight, and connects them to the host that drives Raft. */
export type { RequestEffects } from "./host-interface.ts";
export { type LocalFeatures, NodeRequests } from "./node-requests.ts";
