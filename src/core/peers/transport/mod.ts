/** peers/transport: connections, handshakes and calls between nodes. */

export type { CallHandler } from "./call-server.ts";
export {
  type CallBody,
  type CallHandlers,
  type CallOptions,
  type CallResult,
  type IncomingCall,
  isShort,
  type OutgoingReply,
} from "./call-types.ts";
export { GuestConnection, type GuestPorts } from "./guest-connection.ts";
export type { ConnectionFault } from "./handshake.ts";
export { otherDataDirText } from "./handshake.ts";
export { HubConnection } from "./hub-connection.ts";
export type { MembershipClaim } from "./inbound-connections.ts";
export { jsonBody, readJsonBody } from "./json-body.ts";
export { isForMembers, membershipProof, provesMembership } from "./membership-proof.ts";
export { NoNetwork } from "./no-network.ts";
export { type Network, type NetworkEvents, type NetworkStats, PeerNetwork } from "./peer-network.ts";
export type { EntryPayload } from "./raft-link.ts";
export { expandedBytesMax, SharedCompressor } from "./shared-compressor.ts";
