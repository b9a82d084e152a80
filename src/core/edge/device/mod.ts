/** edge/device: this node as a guest, which keeps a copy of a cluster's database without being a member. */

export { deviceService } from "./device-service.ts";
export { type AskToken, HubCredentials } from "./hub-access.ts";
export { HubFollower } from "./hub-follower.ts";
export { HubNetwork, type HubRoute } from "./hub-network.ts";
