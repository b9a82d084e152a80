import type { Hasher } from "../../base/mod.ts";
import { packBlock, packedBytesMax, unpackBlock } from "./lz4-block.ts";

/** Size of a frame's header: the page number and flags. */
export const frameHeadBytes = 6;
/** Size of a frame's first part, after which its length is known. */
export const frameStartBytes = 17;

/** Start of an LZ4 frame with blocks of up to 64 kB and a checksum of its content. */
const lz4Start = [0x04, 0x22, 0x4d, 0x18, 0x64, 0x40, 0xa7] as const;
/** An empty block, and the checksum. */
const lz4EndBytes = 8;
/** Flag in a block's size: the page is not compressed. */
const plain = 2 ** 31;
const at = { pgno: 0, flags: 4, content: 6, lz4BlockBytes: 13 } as const;

/** Returns the maximum size of a page's frame. */
export const frameBytesMax = (pageSize: number): number => frameStartBytes + packedBytesMax(pageSize) + lz4EndBytes;

/** Writes a page's frame at the start of `into`, which must hold `frameBytesMax`. Returns its size. */
export function encodeFrame(into: Uint8Array, pgno: number, page: Uint8Array, hasher: Hasher): number {
  const view = new DataView(into.buffer, into.byteOffset, into.length);
  view.setUint32(at.pgno, pgno);
  view.setUint16(at.flags, 0);
  into.set(lz4Start, at.content);
  const packed = packBlock(page, into.subarray(frameStartBytes));
  const isShorter = packed < page.length;
  const blockBytes = isShorter ? packed : page.length;
  if (!isShorter) into.set(page, frameStartBytes);
  view.setUint32(at.lz4BlockBytes, isShorter ? blockBytes : blockBytes + plain, true);
  const end = frameStartBytes + blockBytes;
  view.setUint32(end, 0);
  view.setUint32(end + 4, hasher.hash32(page), true);
  return end + lz4EndBytes;
}

/** A frame's first fields. */
interface FrameHead {
  /** 0: there are no more pages. */
  readonly pgno: number;
  /** Size of the whole frame. */
  readonly frameBytes: number;
  /** Position and size of the LZ4 block, or of the plain page. */
  readonly blockAt: number;
  readonly blockBytes: number;
  readonly isPacked: boolean;
  /** Number of first bytes that the file's checksum covers as they are. */
  readonly headBytes: number;
}

/**
 * Parses the first `frameStartBytes` of a frame: an LZ4 frame with its own checksum, or a bare LZ4 block, which newer
 * versions of Litestream write. Returns null if they are damaged.
 */
export function parseFrameHead(bytes: Uint8Array, pageSize: number): FrameHead | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, frameStartBytes);
  const pgno = view.getUint32(at.pgno);
  const flags = view.getUint16(at.flags);
  if (flags === 1 && pgno > 0) {
    const blockAt = at.content + 4;
    const blockBytes = view.getUint32(at.content);
    if (blockBytes > packedBytesMax(pageSize)) return null;
    return { pgno, frameBytes: blockAt + blockBytes, blockAt, blockBytes, isPacked: true, headBytes: blockAt };
  }
  if (flags !== 0) return null;
  const end = {
    pgno,
    frameBytes: frameHeadBytes,
    blockAt: 0,
    blockBytes: 0,
    isPacked: false,
    headBytes: frameHeadBytes,
  };
  if (pgno === 0) return end;
  const size = view.getUint32(at.lz4BlockBytes, true);
  const isPacked = size < plain;
  const blockBytes = isPacked ? size : size - plain;
  if (lz4Start.some((byte, nth) => bytes[at.content + nth] !== byte) || blockBytes > pageSize) return null;
  return {
    ...end,
    frameBytes: frameStartBytes + blockBytes + lz4EndBytes,
    blockAt: frameStartBytes,
    blockBytes,
    isPacked,
  };
}

/** Fills `page` from a whole frame. Returns false if the frame is damaged. */
export function decodeFrame(frame: Uint8Array, head: FrameHead, page: Uint8Array, hasher: Hasher): boolean {
  const { blockAt, blockBytes, isPacked, frameBytes } = head;
  const blockEnd = blockAt + blockBytes;
  const block = frame.subarray(blockAt, blockEnd);
  if (!isPacked && blockBytes === page.length) page.set(block);
  else if (!isPacked || !unpackBlock(block, page)) return false;
  if (blockEnd === frameBytes) return true;
  const view = new DataView(frame.buffer, frame.byteOffset, frameBytes);
  return view.getUint32(blockEnd) === 0 && view.getUint32(blockEnd + 4, true) === hasher.hash32(page);
}
