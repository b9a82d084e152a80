import { joinBytes } from "../../../src/core/base/mod.ts";
import { EntryKind, recordedRows } from "../../../src/core/storage/log/mod.ts";

/** Row changes in the logs of all nodes. */
export class CommittedRows {
  readonly #termOf: (index: number) => number;
  /** By index and term. */
  readonly #entries = new Map<
    string,
    { readonly kind: number; readonly rows: Uint8Array; readonly partCount: number }
  >();

  /** `termOf` returns the term of a committed entry. */
  constructor(termOf: (index: number) => number) {
    this.#termOf = termOf;
  }

  /** Handles an entry that a node has written to its log. */
  wrote(index: number, term: number, kind: number, body: Uint8Array): void {
    const hasRows = kind === EntryKind.pages || kind === EntryKind.part;
    if (!hasRows && kind !== EntryKind.image) return;
    const { rows, partCount } = hasRows ? recordedRows(body) : { rows: body, partCount: 0 };
    this.#entries.set(`${index}/${term}`, { kind, rows: rows.slice(), partCount });
  }

  /** Returns the changes of a committed entry. `load`: it has replaced the database. Null: it has changed no rows. */
  of(index: number): Uint8Array | "load" | null {
    const entry = this.#entry(index);
    if (entry === undefined || entry.kind === EntryKind.part) return null;
    if (entry.kind === EntryKind.image) return "load";
    const parts: Uint8Array[] = [];
    for (let at = index - entry.partCount; at <= index; at++) parts.push(this.#entry(at)?.rows ?? new Uint8Array(0));
    const all = joinBytes(parts);
    return all.length > 1 ? all : null;
  }

  #entry(index: number) {
    return this.#entries.get(`${index}/${this.#termOf(index)}`);
  }
}
