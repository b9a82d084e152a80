import type { Overrides } from "../swarm.ts";

/** A realistic bug: one place of the product's source, and the same place with the bug. */
export interface Mutant {
  readonly name: string;
  /** The consequence of the bug. */
  readonly about: string;
  readonly file: string;
  /** Occurs in the file exactly once. */
  readonly from: string;
  readonly to: string;
  /** The place to search for it: whole clusters of these sizes, or models, which run many times faster. */
  readonly where: Overrides | "Raft alone" | "nodes alone";
  /** Number of seeds within which it must be found, counted from the one that found it last. */
  readonly seedsMax: number;
}

/** A single node. */
export const alone: Overrides = { voters: 1, replicas: 0, httpThreads: 0 };
export const besidePlainSqlite: Overrides = { voters: null, replicas: null, comparison: { shrinks: false } };
export const three: Overrides = { voters: 3, replicas: 0, httpThreads: 0 };
