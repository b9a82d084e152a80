import type { Caller } from "../../service/mod.ts";

/** Who has sent a statement. */
export interface Sender extends Partial<Caller> {
  readonly remoteAddress: string;
  /** The address from which a queue has received the write. */
  readonly forwardedFor?: string | undefined;
}

export interface Members {
  readonly members: readonly { readonly id: string; readonly address: string }[];
}

/** Returns a client's address, or `via:ID` if it is that of a member. */
export function clientName({ members }: Members, remoteAddress: string): string {
  const forwarder = members.find(({ address }) => address === remoteAddress);
  return forwarder === undefined ? remoteAddress : `via:${forwarder.id}`;
}
