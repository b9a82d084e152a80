/** Checks a write of a guest's outbox against a schema, without running it. */
import { bindHrana, bindParameters, type ParsedBody, type ParsedStatement } from "../request/mod.ts";
import type { RunLimit } from "../results/mod.ts";
import type { SqlConnection, SqlStatement } from "../sqlite/mod.ts";
import { endsAt, placeholderCount, statementEnd, statementKind, WordReader } from "../words/mod.ts";
import { manyStatements } from "./hrana-script.ts";
import { prepareInLibsqlDialect } from "./libsql-statements.ts";
import { miscount } from "./rqlite-script.ts";

/** `unknown`: the statements that follow can't be judged, because this one changes the schema. */
type Finding = { readonly error: string } | "sound" | "unknown";

const definitionWords = ["create", "alter", "drop"];

/** Returns why a statement of the write doesn't compile or doesn't fit its values. Returns null if none is found in time. */
export function compileError(connection: SqlConnection, write: ParsedBody, limit: RunLimit): string | null {
  connection.setForeignKeys(true);
  connection.hasStrictNames = true;
  connection.setInterrupt(() => limit.stopReason() !== null);
  let finding: Finding = "sound";
  for (const text of write.statements) {
    finding = compileText(connection, text, write.hasHranaParts === true);
    if (finding !== "sound" || limit.stopReason() !== null) break;
  }
  connection.setInterrupt(null);
  connection.hasStrictNames = false;
  connection.resetState();
  return typeof finding === "object" && limit.stopReason() === null ? finding.error : null;
}

function compileText(connection: SqlConnection, text: ParsedStatement, isFromLibrary: boolean): Finding {
  const { sql, parameters } = text;
  const unfit = isFromLibrary ? null : miscount(placeholderCount(sql), parameters, false);
  let usedCount = 0;
  const bind = (statement: SqlStatement, tail: number): string | null => {
    if (!isFromLibrary) return unfit?.message ?? bindParameters(statement, parameters, usedCount);
    return (endsAt(sql, tail) ? bindHrana(statement, parameters) : manyStatements)?.message ?? null;
  };
  for (let from = 0; from < sql.length;) {
    // Some PRAGMAs take effect as soon as they are compiled.
    if (statementKind(sql, from) === "pragma") {
      from = statementEnd(sql, from);
      continue;
    }
    const prepared = prepareInLibsqlDialect(connection, sql, from, null);
    if (!prepared.ok) return { error: prepared.error.message };
    const { statement, tail } = prepared.value;
    if (statement === null) break;
    const error = bind(statement, tail);
    usedCount += statement.parameterCount;
    statement.release();
    if (error !== null) return { error };
    if (new WordReader(sql, from).takeOneOf(definitionWords) !== null) return "unknown";
    from = tail;
  }
  return "sound";
}
