import { assert } from "../../base/mod.ts";
import type { MemoryUse } from "./api.ts";
import {
  ResultCode,
  statusDeferredForeignKeys,
  statusMemoryBytes,
  statusSchemaBytes,
  statusStatementBytes,
} from "./codes.ts";
import { stackBytes } from "./heap.ts";
import type { InstanceState } from "./instance-state.ts";

function counterOf({ heap, outPointer: out }: InstanceState, database: number, counter: number): number {
  const code = heap.exports.sqlite3_db_status(database, counter, out, out + 4, 0);
  assert(code === ResultCode.ok, `SQLite knows this counter: ${code}`);
  return heap.word(out);
}

/** See `SqlConnection`. */
export const hasDeferredViolations = (instance: InstanceState, database: number): boolean =>
  counterOf(instance, database, statusDeferredForeignKeys) !== 0;

/** See `SqlConnection`. */
export function memoryUse(instance: InstanceState, database: number): MemoryUse {
  const { heap, outPointer: out } = instance;
  heap.exports.sqlite3_status(statusMemoryBytes, out, out + 4, 0);
  return {
    instanceBytes: heap.word(out) - stackBytes,
    schemaBytes: () =>
      counterOf(instance, database, statusSchemaBytes) + counterOf(instance, database, statusStatementBytes),
  };
}
