import { Packr, Unpackr } from "msgpackr/pack";
import { done, failed, type Outcome } from "../../base/mod.ts";

/** Content of frame headers. Fields are positional rather than named, to save bytes. */
export type HeadValue = null | boolean | number | bigint | string | Uint8Array | readonly HeadValue[];

// `msgpackr/pack` is plain JavaScript. The package's main module would look for a native add-on on Node and Bun.
// Without records it compiles no code at run time.
const packr = new Packr({ useRecords: false });
const unpackr = new Unpackr({ useRecords: false });
/** msgpackr's `RESET_BUFFER_MODE`: each header overwrites the previous one. */
const reusesBuffer = 1024;

/**
 * Encodes the value as MessagePack. Copy the bytes before the next call overwrites them, and note that `slice` does not copy a Node
 * `Buffer`.
 */
export const packHead = (value: HeadValue): Uint8Array => packr.pack(value, reusesBuffer);

/** Decodes MessagePack. Byte arrays in the value are views of `bytes`. */
export function unpackHead(bytes: Uint8Array): Outcome<unknown> {
  try {
    const value: unknown = unpackr.unpack(bytes);
    return done(value);
  } catch {
    return failed("a frame header that is not valid MessagePack");
  }
}
