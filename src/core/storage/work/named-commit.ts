import { type DatabaseIdentity, joinBytes } from "../../base/mod.ts";

/** A session's read and write sets in one named database. */
export interface DatabaseChanges {
  readonly name: string;
  readonly identity: DatabaseIdentity;
  /** Page 1 before the transaction. */
  readonly firstPage: Uint8Array;
  /** The other pages that it has read, and their hashes (`pageHash`). */
  readonly read: Uint32Array;
  readonly hashes: BigUint64Array;
  readonly pageCount: number;
  /** See `TransactionChanges`. */
  readonly pgnos: Uint32Array;
  readonly pages: Uint8Array;
  readonly file: string | null;
}

/** Changes of an open transaction in named databases. */
export interface NamedTransaction {
  readonly type: "transaction";
  readonly databases: readonly DatabaseChanges[];
  /** See `TransactionChanges`. */
  readonly rows: Uint8Array | string | null;
}

/** One chunk of a verified file in the data directory. With the last chunk, the file replaces a named database. */
export interface NamedLoad {
  readonly type: "load";
  readonly name: string;
  readonly identity: DatabaseIdentity;
  readonly file: string;
  readonly pageSize: number;
  readonly pageCount: number;
  /** A random ID shared by all chunks of the load. */
  readonly key: number;
  /** The chunk's first and last page numbers. */
  readonly from: number;
  readonly through: number;
}

/** Pages for named databases that bypass SQLite: the body of a write in the format `commit` that names a database. */
type NamedCommit = NamedTransaction | NamedLoad;

const lengthBytes = Uint32Array.BYTES_PER_ELEMENT;

/** Stands in for a typed array in the JSON. */
interface ArrayMark {
  readonly elementBytes: number;
  readonly byteLength: number;
}

/** Encodes a commit for another thread of this process: the length of the JSON, the JSON, and then the bytes of its typed arrays. */
export function encodeNamedCommit(commit: NamedCommit): Uint8Array<ArrayBuffer> {
  const arrays: Uint8Array[] = [];
  const json = JSON.stringify(commit, (_key, value: unknown) => {
    if (!(value instanceof Uint8Array || value instanceof Uint32Array || value instanceof BigUint64Array)) return value;
    arrays.push(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
    return { elementBytes: value.BYTES_PER_ELEMENT, byteLength: value.byteLength } satisfies ArrayMark;
  });
  const text = new TextEncoder().encode(json);
  return joinBytes([new Uint8Array(Uint32Array.of(text.length).buffer), text, ...arrays]);
}

const isArrayMark = (value: unknown): value is ArrayMark =>
  typeof value === "object" && value !== null && "elementBytes" in value;

/** The inverse of `encodeNamedCommit`. Byte arrays in the result are views of `bytes`. */
export function decodeNamedCommit(bytes: Uint8Array): NamedCommit {
  const [textBytes = 0] = new Uint32Array(bytes.slice(0, lengthBytes).buffer);
  let at = lengthBytes + textBytes;
  return JSON.parse(new TextDecoder().decode(bytes.subarray(lengthBytes, at)), (_key, value: unknown) => {
    if (!isArrayMark(value)) return value;
    const array = bytes.subarray(at, at + value.byteLength);
    at += value.byteLength;
    if (value.elementBytes === 1) return array;
    const { buffer } = array.slice();
    return value.elementBytes === lengthBytes ? new Uint32Array(buffer) : new BigUint64Array(buffer);
  });
}
