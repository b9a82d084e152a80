import type { StorageClass } from "../sqlite/mod.ts";
import type { BatchPart } from "./batch.ts";
import type { HranaBody } from "./hrana-body.ts";

/** A value to bind, with its storage class. Texts are UTF-8. Bytes may be a view of the request's body. */
export type ParameterValue =
  | { readonly class: typeof StorageClass.integer; readonly value: number | bigint }
  | { readonly class: typeof StorageClass.real; readonly value: number }
  | { readonly class: typeof StorageClass.text | typeof StorageClass.blob; readonly value: Uint8Array }
  | { readonly class: typeof StorageClass.null; readonly value: null };

/** A parameter of a statement. `name` has no prefix character and is null for a positional parameter. */
export type Parameter = ParameterValue & { readonly name: string | null };

export interface ParsedStatement {
  /** UTF-8 up to the text's first U+0000. An empty text is skipped and has no entry in the response. */
  readonly sql: Uint8Array;
  /** Empty also if the request has no list: rqlite doesn't distinguish the two. */
  readonly parameters: readonly Parameter[];
  /** The statement error for a parameter name that doesn't begin with a letter, or null. */
  readonly nameFault: string | null;
}

/** Statements in their order. Those of a long body are read from its bytes again for each iteration. */
export interface Statements extends Iterable<ParsedStatement> {
  readonly length: number;
}

export interface ParsedBody {
  readonly statements: Statements;
  /** True if a statement is a PRAGMA for which the whole request is refused. */
  readonly disallowedPragma: boolean;
  /** The requests of a batch, with their statements. */
  readonly parts?: readonly BatchPart[];
  /** Time limit of each of those. After that time the batch also begins no further one (`notBegun`). */
  readonly partMsMax?: number;
  /** The requests of a libSQL client, with the same statements. */
  readonly hrana?: HranaBody;
}

/** Returns whether the body's statements enforce foreign keys; null: as the node is configured. libSQL always does. */
export const foreignKeysOf = ({ hrana }: ParsedBody): true | null => (hrana === undefined ? null : true);
