import { assert } from "../../base/mod.ts";
import {
  ResultCode,
  stackBytes,
  statusAllocations,
  statusCacheBytes,
  statusMemoryBytes,
  statusSchemaBytes,
  statusStatementBytes,
} from "../bindings/mod.ts";
import type { MemoryUse } from "./api.ts";
import type { InstanceState } from "./instance-state.ts";

/** The headers that SQLite and `malloc` add to each allocation. SQLite doesn't count them, and they are a quarter of a parsed schema. */
const allocationHeaderBytes = 16;
/** Measuring walks the schema and all statements, so it is only repeated after this many new statements. */
const unmeasuredStatementsMax = 8;
/** The bytes of `nDeferredCons` and `nDeferredImmCons` in the private structure `sqlite3`. The tests fail if a new SQLite moves them. */
const deferredCounters = { from: 536, to: 552 } as const;

function counterOf({ heap, outPointer: out }: InstanceState, database: number, counter: number): number {
  const code = heap.exports.sqlite3_db_status(database, counter, out, out + 4, 0);
  assert(code === ResultCode.ok, `SQLite knows this counter: ${code}`);
  return heap.word(out);
}

/**
 * A COMMIT also fails on a negative count, which arises when a transaction resolves violations that it has not caused.
 * `SQLITE_DBSTATUS_DEFERRED_FKS` reports only positive counts, so this reads the counters themselves.
 */
export function hasDeferredViolations({ heap }: InstanceState, database: number): boolean {
  for (let at = deferredCounters.from; at < deferredCounters.to; at += 4)
    if (heap.word(database + at) !== 0) return true;
  return false;
}

/** Reads SQLite's memory counters without resetting their peaks. */
export function memoryUse(instance: InstanceState, database: number): MemoryUse {
  const { heap, outPointer: out } = instance;
  const status = (counter: number): number => {
    heap.exports.sqlite3_status(counter, out, out + 4, 0);
    return heap.word(out);
  };
  const scanBytes = instance.scanBytes();
  return {
    scanBytes,
    instanceBytes:
      status(statusMemoryBytes) + allocationHeaderBytes * status(statusAllocations) - stackBytes - scanBytes,
    cacheBytes: () => counterOf(instance, database, statusCacheBytes),
    schemaBytes: () =>
      counterOf(instance, database, statusSchemaBytes) + counterOf(instance, database, statusStatementBytes),
  };
}

/** The last measurement of the memory that a connection's schema and prepared statements take. */
export class SchemaMemory {
  #bytes = 0;
  #schemaGeneration = -1;
  #addedCount = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /** Measures again if the connection's schema or its count of cached statements calls for it. Returns whether it did. */
  update(use: MemoryUse, schemaGeneration: number, addedCount: number): boolean {
    const hasGrown = addedCount - this.#addedCount >= unmeasuredStatementsMax;
    if (!hasGrown && schemaGeneration === this.#schemaGeneration) return false;
    this.measure(use);
    this.#schemaGeneration = schemaGeneration;
    this.#addedCount = addedCount;
    return true;
  }

  measure(use: MemoryUse): void {
    this.#bytes = use.schemaBytes();
  }
}
