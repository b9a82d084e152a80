/**
 * Addresses of nodes that have no Raft port: guests, and the outbound-only members that a stored membership may still list. Such a member
 * is neither dialled nor let in, so it is an absent read replica until it is removed.
 */

/** The domain `invalid` never resolves (RFC 6761). */
const suffix = ".outbound.invalid:0";

export const portlessAddress = (id: string): string => encodeURIComponent(id) + suffix;

export const isPortless = (address: string): boolean => address.endsWith(suffix);

/** Ends every message about an outbound-only member. */
export const moveToGuestAdvice =
  "make the device a guest, and remove its member (docs/reference/versions.md#from-an-outbound-only-member-to-a-guest)";
