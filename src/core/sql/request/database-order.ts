/** Limits of a named database. An absent one does not apply. */
export interface DatabaseLimits {
  /** Size beyond which a write fails with SQLITE_FULL. */
  readonly bytesMax?: number;
  /** Time limit for the SQL of one request. */
  readonly timeoutMs?: number;
  /** Part of the writer's time, above 0 and up to 1, that it gets while other databases have writes. */
  readonly writerShare?: number;
}

/** Changes of limits. Null removes a limit, and an absent one stays. */
export type LimitChanges = { readonly [Name in keyof DatabaseLimits]?: number | null };

/**
 * A change of the list of named databases: the body of a write in the format `databases`, as JSON. Its answer is a
 * `DatabaseOrderReply`, or a text with the status 404 or 409.
 */
export type DatabaseOrder =
  /** A copy shares the pages of `from`, and begins with its limits. */
  | { readonly type: "create"; readonly name: string; readonly from?: string; readonly limits?: LimitChanges }
  | { readonly type: "change"; readonly name: string; readonly newName?: string; readonly limits?: LimitChanges }
  | { readonly type: "drop"; readonly name: string }
  /** Asks for an erasure that also looks at what earlier releases and later writes of copies have left. */
  | { readonly type: "erase" }
  /** Frees or joins a piece of the pages that drops and copies have left. */
  | {
      readonly type: "sweep";
      /** Keys of the loads in progress. The pages of all other unfinished loads are freed. */
      readonly loads?: readonly number[];
      /** Leaves out all work that may need room on the disk, also in the answer. */
      readonly onlyFrees?: boolean;
      /** True if all nodes were told to erase after the last sweep. */
      readonly isAnnounced?: boolean;
    };

export interface DatabaseOrderReply {
  /** True while another `sweep` has work to do. */
  readonly needsSweep: boolean;
  /** Present once the dropped databases' own pages are overwritten. With `needsSweep`, pages that they shared may follow. */
  readonly needsErasure?: true;
  /** Present if a client waits for the erasure. */
  readonly isUrgent?: true;
  /** The name that the order has taken from a database. */
  readonly vacated?: string;
}

/** Returns the refusal of a request for an unknown database. */
export const noSuchDatabase = (name: string) =>
  ({ type: "text", status: 404, message: `no such database: ${name}` }) as const;

/** Returns the refusal of a load that exceeds a database's limit. */
export const fileTooLarge = (name: string, bytesMax: number) =>
  ({
    type: "text",
    status: 409,
    message: `the file is larger than the ${bytesMax} bytes that database ${name} may have`,
  }) as const;
