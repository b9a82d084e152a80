import type { WasmInstance } from "./heap.ts";

const utf8 = 1;

/**
 * Gives a connection stand-ins for the collations of other applications (`ConnectionOptions.check`). Returns the pointer of a
 * stand-in for their functions, which returns NULL.
 */
export function addStandIns({ exports, installFunction }: WasmInstance, database: number): number {
  // `quick_check` compares no texts.
  const compare = installFunction("i(pipip)", () => 0);
  const needed = installFunction("v(ppip)", (_argument: number, _database: number, _encoding: number, name: number) =>
    exports.sqlite3_create_collation_v2(database, name, utf8, 0, compare, 0),
  );
  exports.sqlite3_collation_needed(database, 0, needed);
  return installFunction("v(pip)", () => undefined);
}
