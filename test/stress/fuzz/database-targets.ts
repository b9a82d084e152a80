/** SQLite's WASM under our own layers, in this process: SQL and uploaded database files. */
import { createHasher } from "../../../src/core/base/mod.ts";
import type { FileHandle } from "../../../src/core/ports/mod.ts";
import { parseBody } from "../../../src/core/sql/request/mod.ts";
import { checkImage } from "../../../src/core/storage/background/image-check.ts";
import { generateStatement, type Rng, schema } from "../../support/generated-sql.ts";
import { startSqlite, TestDatabase } from "../../unit/sql/executor/database.ts";
import { makeImage } from "../../unit/storage/background/image-fixture.ts";
import type { FuzzTarget } from "./fuzz-target.ts";
import { hostileJson } from "./hostile-json.ts";
import { mutated } from "./mutation.ts";

const encoder = new TextEncoder();
/** Calls of the progress handler that a statement may use. */
const questionsMax = 200;

/** A file in memory. */
function fileOf(content: Uint8Array): FileHandle {
  let bytes = content.slice();
  return {
    readAt(into, position) {
      const part = bytes.subarray(position, position + into.length);
      into.set(part);
      return part.length;
    },
    writeAt: (from, position) => bytes.set(from, position),
    dataSync: () => undefined,
    sizeBytes: () => bytes.length,
    truncate(sizeBytes) {
      bytes = bytes.slice(0, sizeBytes);
    },
    close: () => undefined,
    [Symbol.dispose]: () => undefined,
  };
}

/** Any request must give results as JSON, or an error. SQLite's state must stay as good as before. */
function statements(database: TestDatabase): FuzzTarget {
  return {
    name: "statements",
    make(rng) {
      if (rng.below(3) === 0) return hostileJson(rng);
      const list = Array.from({ length: 1 + rng.below(5) }, () => generateStatement(rng));
      return encoder.encode(JSON.stringify(list.map((sql) => (rng.below(3) === 0 ? corrupted(rng, sql) : sql))));
    },
    judge(input) {
      const body = parseBody("json", input);
      if (!body.ok || body.value.disallowedPragma) return null;
      database.arm("timeout", questionsMax);
      const outcome = database.run("execute", body.value, { dbTimeoutMs: 1 }, "alone");
      database.store.publish();
      if (outcome.type === "done" && outcome.result.type === "json")
        JSON.parse(new TextDecoder().decode(outcome.result.body));
      return database.writer.inTransaction ? "a transaction is left open" : null;
    },
  };
}

const corrupted = (rng: Rng, sql: string): string => new TextDecoder().decode(mutated(rng, encoder.encode(sql)));

/** A file that passes the upload check can be read to its end. SQLite survives the others. */
export async function databaseTargets(): Promise<readonly FuzzTarget[]> {
  const sqlite = await startSqlite();
  const hasher = await createHasher();
  const image = makeImage(sqlite, 512, 40);
  const database = new TestDatabase(sqlite);
  for (const sql of schema) database.execute([sql]);
  const files: FuzzTarget = {
    name: "database-files",
    make: (rng) => mutated(rng, image),
    judge(input) {
      let questions = 2000;
      const checked = checkImage(
        sqlite,
        hasher,
        { file: fileOf(input), receivedBytes: input.length },
        {
          stopReason: () => (questions-- > 0 ? null : "timeout"),
        },
        1e9,
      );
      return checked.ok || checked.error !== "" ? null : "a refusal without a reason";
    },
  };
  return [statements(database), files];
}
