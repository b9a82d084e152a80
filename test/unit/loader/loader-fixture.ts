import { present } from "../../../src/core/base/mod.ts";
import type { LoaderServices } from "../../../src/core/sql/sqlite/mod.ts";
import { database, startSqlite, utf8 } from "../sql/sqlite/sqlite-fixture.ts";

/** Returns the heap of a SQLite instance, and a connection. */
export async function openInside() {
  let services: LoaderServices | null = null;
  const sqlite = await startSqlite({
    loadExtensions: (given) => {
      services = given;
      return { register: () => null, isShadowName: () => false, closing: () => undefined };
    },
  });
  const { heap } = present<LoaderServices>(services, "an instance loads its extensions first");
  const { writer } = database(sqlite);
  const place = (bytes: Uint8Array): number => {
    const pointer = heap.allocate(bytes.length + 1);
    heap.bytes.set(bytes, pointer);
    heap.bytes[pointer + bytes.length] = 0;
    return pointer;
  };
  return { heap, writer, place, text: (value: string): number => place(utf8(value)) };
}
