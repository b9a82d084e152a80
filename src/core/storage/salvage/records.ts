/** Decodes B-tree pages and records that may be damaged (sqlite.org/fileformat2.html §1.6 and §2.1). */
import { localBytesOf, PageType, pgnoBytes, uint16At, uint32At, valueBytesOf } from "../databases/mod.ts";
import { databaseHeaderBytes } from "../work/mod.ts";

/** Text stays in bytes, because it need not be valid UTF-8. A `number` is a REAL. */
export type Value = null | bigint | number | Uint8Array | { readonly utf8: Uint8Array };

export const textOf = (value: Value | undefined): string =>
  typeof value === "object" && value !== null && "utf8" in value ? new TextDecoder().decode(value.utf8) : "";
export const textValue = (text: string): Value => ({ utf8: new TextEncoder().encode(text) });

export interface Cell {
  /** The page to the left of an interior cell. */
  readonly child: number | null;
  readonly rowId: bigint | null;
  readonly payloadBytes: number;
  readonly local: Uint8Array;
  /** The first overflow page. Only meaningful if `local` is not the whole payload. */
  readonly overflow: number;
}

export interface TreeNode {
  readonly cells: readonly Cell[];
  /** Null on a leaf. */
  readonly lastChild: number | null;
}

class Varints {
  readonly #bytes: Uint8Array;
  at: number;

  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes;
    this.at = at;
  }

  next(): bigint {
    let value = 0n;
    for (let length = 1; ; length++) {
      const byte = this.#bytes[this.at++] ?? 0;
      if (length === 9) return (value << 8n) | BigInt(byte);
      value = (value << 7n) | BigInt(byte & 0x7f);
      if (byte < 0x80) return value;
    }
  }
}

/** `page` excludes the reserved bytes. Returns null if it is not a B-tree page. */
export function decodeNode(pgno: number, page: Uint8Array): TreeNode | null {
  const header = pgno === 1 ? databaseHeaderBytes : 0;
  const type = Object.values(PageType).find((known) => known === page[header]);
  if (type === undefined) return null;
  const isInterior = type === PageType.tableInterior || type === PageType.indexInterior;
  const pointersAt = header + (isInterior ? 12 : 8);
  const pointersEnd = pointersAt + 2 * uint16At(page, header + 3);
  const cells: Cell[] = [];
  for (let pointer = pointersAt; pointer < pointersEnd; pointer += 2) {
    const at = uint16At(page, pointer);
    const cell = at < pointersEnd ? null : decodeCell(page, at, type, isInterior);
    if (cell === null) return null;
    cells.push(cell);
  }
  return { cells, lastChild: isInterior ? uint32At(page, header + 8) : null };
}

function decodeCell(page: Uint8Array, at: number, type: number, isInterior: boolean): Cell | null {
  const varints = new Varints(page, isInterior ? at + pgnoBytes : at);
  const payloadBytes = type === PageType.tableInterior ? 0 : Number(varints.next());
  const hasRowId = type === PageType.tableInterior || type === PageType.tableLeaf;
  const rowId = hasRowId ? BigInt.asIntN(64, varints.next()) : null;
  const end = varints.at + localBytesOf(payloadBytes, page.length, type);
  if (end > page.length) return null;
  const child = isInterior ? uint32At(page, at) : null;
  return { child, rowId, payloadBytes, local: page.subarray(varints.at, end), overflow: uint32At(page, end) };
}

/** Returns the leading values that `bytes` has in full, and whether those are all. */
export function decodeRecord(bytes: Uint8Array): { readonly values: readonly Value[]; readonly isWhole: boolean } {
  const types = new Varints(bytes, 0);
  const headerBytes = Number(types.next());
  const values: Value[] = [];
  let at = headerBytes;
  while (types.at < headerBytes) {
    const type = Number(types.next());
    const end = at + valueBytesOf(type);
    if (!(end <= bytes.length)) return { values, isWhole: false };
    values.push(decodeValue(type, bytes.subarray(at, end)));
    at = end;
  }
  return { values, isWhole: at === bytes.length && values.length > 0 };
}

function decodeValue(type: number, bytes: Uint8Array): Value {
  if (type === 0) return null;
  if (type >= 12) return type % 2 === 0 ? bytes : { utf8: bytes };
  if (type >= 8) return BigInt(type - 8);
  if (type === 7) return new DataView(bytes.buffer, bytes.byteOffset).getFloat64(0);
  return BigInt.asIntN(
    8 * bytes.length,
    bytes.reduce((value, byte) => (value << 8n) | BigInt(byte), 0n),
  );
}
