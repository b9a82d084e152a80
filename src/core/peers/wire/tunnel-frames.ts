import type { Outcome } from "../../base/mod.ts";
import type { HeadValue } from "./head.ts";
import { HeadReader } from "./head-reader.ts";

/**
 * A frame in a tunnel. The payload of `data` continues the stream's bytes. The replica numbers the streams that it opens with odd
 * numbers, and the voter with even ones. `ping` and `pong` concern the whole tunnel, and have the stream 0. With `close` for the
 * stream 0, a voter says that a newer tunnel has displaced this one, which 0.6.0 ignores.
 */
export interface TunnelFrame {
  readonly type: "open" | "data" | "close" | "ping" | "pong";
  readonly stream: number;
}

export const encodeTunnelFrame = ({ type, stream }: TunnelFrame): HeadValue => [type, stream];

export function decodeTunnelFrame(head: unknown): Outcome<TunnelFrame> {
  const reader = new HeadReader(head);
  const type = reader.oneOf(["open", "data", "close", "ping", "pong"]);
  return reader.finish<TunnelFrame>({ type, stream: reader.natural() });
}
