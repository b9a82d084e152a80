import { refusal, type TextReply } from "../results/mod.ts";
import { readTransactionVerb, statementEnd } from "../words/mod.ts";
import { parseBody, refusedBody } from "./body-parser.ts";
import { disallowedPragma } from "./disallowed-pragma.ts";
import { outboxLimits } from "./outbox-mark.ts";

const invalid = (message: string): TextReply => refusal("INVALID_REQUEST", message);

/** Returns why a body can't be a write of the outbox, or null. Whether its SQL is valid depends on the schema that it finds on arrival. */
export function checkWrite(format: "json" | "single", body: Uint8Array): TextReply | null {
  const { writeBytesMax } = outboxLimits;
  if (body.length > writeBytesMax)
    return invalid(`expected a write of at most ${writeBytesMax} bytes for the outbox, found ${body.length}: split it`);
  const parsed = parseBody(format, body);
  if (!parsed.ok) return refusedBody(parsed.error);
  if (parsed.value.statements.length === 0) return invalid("no statements");
  if (parsed.value.disallowedPragma) return invalid(disallowedPragma);
  for (const { sql, nameError } of parsed.value.statements) {
    if (nameError !== null) return invalid(nameError);
    if (hasTransactionVerb(sql))
      return invalid("a write of the outbox is one transaction already: leave out BEGIN, COMMIT and ROLLBACK");
  }
  return null;
}

function hasTransactionVerb(sql: Uint8Array): boolean {
  for (let from = 0; from < sql.length; from = statementEnd(sql, from))
    if (readTransactionVerb(sql, from) !== null) return true;
  return false;
}
