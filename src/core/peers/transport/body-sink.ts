import { type CallFrame, encodeCallFrame, type HeadValue } from "../wire/mod.ts";
import type { BodySink } from "./outgoing-body.ts";
import type { PeerConnection } from "./peer-connection.ts";

/** Backpressure: bodies pause while this many bytes are unsent. */
const unsentBytesMax = 8 * 1024 * 1024;

/** Returns a sink that sends a call's body over a connection. `over` is called after the last chunk, or when the body fails. */
export function bodySinkOf(connection: PeerConnection, id: number, over: () => void = () => {}): BodySink {
  const say = (frame: CallFrame<HeadValue>, tail?: Uint8Array): void => {
    if (connection.isOpen) connection.write(encodeCallFrame(frame), tail);
  };
  return {
    get isFull() {
      return connection.unsentBytes > unsentBytesMax;
    },
    chunk: (bytes) => say({ type: "chunk", id }, bytes),
    end() {
      say({ type: "end", id });
      over();
    },
    broken(reason) {
      say({ type: "broken", id, reason });
      over();
    },
  };
}
