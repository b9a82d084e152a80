/** cluster/discovery: the addresses through which a node finds its cluster. */

export type { JoinAddresses } from "./address-source.ts";
export { createJoinAddresses } from "./join-addresses.ts";
export { registerMs } from "./registered-leader.ts";
