import { IncomingMessage } from "node:http";
import { shouldUpgradeCallback } from "../http/mod.ts";

/** Requests whose client offers to change the protocol. */
const offers = new WeakSet<IncomingMessage>();

/** A request that changes the protocol only for a WebSocket. Node 22 has no `shouldUpgradeCallback`. */
export class NodeRequest extends IncomingMessage {
  static {
    // Not a getter of the class, since the types declare a property.
    Object.defineProperty(NodeRequest.prototype, "upgrade", {
      /** The server reads it once it has the headers. It answers all other offers as ordinary requests. */
      get(this: NodeRequest) {
        return offers.has(this) && (this.method === "CONNECT" || shouldUpgradeCallback(this));
      },
      set(this: NodeRequest, isOffer: boolean | null) {
        if (isOffer === true) offers.add(this);
      },
    });
  }
}
