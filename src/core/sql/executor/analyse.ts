import { failed } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { ParsedBody } from "../request/mod.ts";
import {
  beginEnvelope,
  endEnvelope,
  entryBytes,
  interrupted,
  JsonOutput,
  type RunLimit,
  type StatementOptions,
} from "../results/mod.ts";
import type { SqlConnection } from "../sqlite/mod.ts";

/** rqlite's error for SQL that contains no statement. */
const noStatement = "EOF";

/**
 * Builds the response body of `/db/sql`: each SQL string unchanged, or SQLite's error for preparing its first
 * statement. Runs nothing. Returns null if there is not enough memory for the body.
 */
export function analyse(
  connection: SqlConnection,
  clock: Clock,
  body: ParsedBody,
  options: StatementOptions,
  limit: RunLimit,
): Uint8Array<ArrayBuffer> | null {
  const startedMs = options.output.timings ? clock.monotonicMs() : 0;
  const output = new JsonOutput();
  output.owner = connection;
  beginEnvelope(output, options.output.pretty);
  connection.setInterrupt(() => limit.stopReason() !== null);
  connection.setTableRules(options.target.tableRules);
  const prepare = (sql: Uint8Array): ReturnType<SqlConnection["prepare"]> =>
    options.target.tableRules === undefined
      ? connection.prepare(sql, 0)
      : connection.describing(() => connection.prepare(sql, 0));
  for (const { sql } of body.statements) {
    if (output.isOutOfMemory || !output.reserveShared(entryBytes + 2 * sql.length)) break;
    output.item();
    output.open("{");
    output.member("original");
    output.string(sql);
    const prepared = limit.stopReason() === null ? prepare(sql) : failed(interrupted);
    if (prepared.ok && prepared.value.statement !== null) {
      prepared.value.statement.release();
      output.member("rewritten");
      output.string(sql);
    } else {
      output.member("error");
      output.text(prepared.ok ? noStatement : prepared.error.message);
    }
    output.close("}");
  }
  connection.setTableRules(undefined);
  connection.setInterrupt(null);
  // Preparing a PRAGMA may have changed a setting.
  connection.resetState();
  if (output.isOutOfMemory) {
    output.clear();
    return null;
  }
  endEnvelope(output, null, options.output.timings ? clock.monotonicMs() - startedMs : null);
  return output.take();
}
