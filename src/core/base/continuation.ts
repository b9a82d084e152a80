import { joinBytes } from "./bytes.ts";

/** A request body of rqlite's API that continues an open transaction. */
export interface Continuation {
  /** Combines the transaction's token with the request's sequence number. */
  readonly baton: string;
  readonly format: "json" | "text";
  readonly body: Uint8Array<ArrayBuffer>;
}

const headPattern = /^(\S+) (json|text)$/;
const headBytesMax = 80;
const lineFeed = 0x0a;
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Puts baton and format in a line before the body. */
export function encodeContinuation({ baton, format, body }: Continuation): Uint8Array<ArrayBuffer> {
  return joinBytes([encoder.encode(`${baton} ${format}\n`), body]);
}

/** Returns what `encodeContinuation` was given, or null. The body is a view. */
export function decodeContinuation(bytes: Uint8Array<ArrayBuffer>): Continuation | null {
  const end = bytes.subarray(0, headBytesMax).indexOf(lineFeed);
  const [, baton, format] = headPattern.exec(decoder.decode(bytes.subarray(0, Math.max(0, end)))) ?? [];
  if (baton === undefined || (format !== "json" && format !== "text")) return null;
  return { baton, format, body: bytes.subarray(end + 1) };
}
