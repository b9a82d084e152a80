/**
 * Shows a running request's SQL to people. The real parsers need a whole body, which may be huge or in another thread by now, so this one
 * reads only the beginning. It takes a string only from a place where SQL belongs, so that parameters never appear.
 */
import { decodeContinuation, parseJson } from "../../base/mod.ts";
import type { BodyFormat, RequestKind } from "../kinds/mod.ts";
import { beginsWith, statementRanges, tokensOf, wordOf } from "../words/mod.ts";
import { formatOfPart, joinBatch, lengthBytes, splitBatch } from "./batch.ts";
import { decodeBaton } from "./baton.ts";
import { type KnownSchema, sqlSummary } from "./sql-summary.ts";

/** How much of a body `bodySummary` reads. */
const bodyHeadBytes = 16 * 1024;
/** How much of each write of a batch `bodyHead` keeps. */
const partHeadBytes = 4 * 1024;
const statementsMax = 3;
const shownMax = 1024;
const unknownSql = "(unknown SQL)";
const encoder = new TextEncoder();
const isSchemaChange = beginsWith("create", "alter", "drop");
const beforeName = /^(?:create|alter|drop|temp|temporary|unique|virtual|table|index|view|trigger|if|not|exists)$/;

/** A string, which may lack its end, a whole number, or a sign. */
const jsonToken = /"((?:[^"\\]|\\[^u]|\\u\w{4})*)"?|\d+|[[\]{}:,]/g;

function stringOf(content: string): string {
  const parsed = parseJson(`"${content}"`);
  return parsed.ok ? String(parsed.value) : "";
}

/** A statement is a string in the outer array, or the first element of an inner one. */
function* rqliteTexts(json: string): Generator<string> {
  let depth = 0;
  let previous = "";
  for (const [token, content] of json.matchAll(jsonToken)) {
    if (depth === 0 && (token !== "[" || previous !== "")) return;
    if (token === "[" || token === "{") depth++;
    else if (token === "]" || token === "}") depth--;
    else if (content !== undefined && (depth === 1 || (depth === 2 && previous === "["))) yield stringOf(content);
    previous = token;
  }
}

function storedTexts(baton: string): ReadonlyMap<number, string> {
  const stream = decodeBaton(baton);
  return stream.ok ? stream.value.texts : new Map();
}

function* hranaTexts(json: string): Generator<string> {
  let stored: ReadonlyMap<number, string> = new Map();
  let previous = "";
  let key = "";
  for (const [token, content = ""] of json.matchAll(jsonToken)) {
    if (key === '"baton"') stored = storedTexts(stringOf(content));
    else if (key === '"sql"') yield stringOf(content);
    else if (key === '"sql_id"') yield stored.get(Number(token)) ?? "";
    key = token === ":" ? previous : "";
    previous = token;
  }
}

function textsOf(format: BodyFormat, head: Uint8Array): Iterable<string> {
  switch (format) {
    case "json":
      return rqliteTexts(new TextDecoder().decode(head));
    case "text":
      // SQLite stops at a NUL too. In UTF-16, the quotes after it could not be told from parts of other characters.
      return new TextDecoder().decode(head).split("\0", 1);
    case "batch":
      return textsOf(formatOfPart(head[lengthBytes]), head.subarray(lengthBytes));
    case "transaction": {
      const inner = decodeContinuation(head.slice());
      return inner === null ? [] : textsOf(inner.format, inner.body);
    }
    case "pipeline":
    case "cursor":
    case "single":
      return hranaTexts(new TextDecoder().decode(head));
  }
}

/** Copies enough of a body for its summary. A batch remains a batch, with the beginning of each write. */
export function bodyHead(kind: RequestKind, body: Uint8Array): Uint8Array<ArrayBuffer> {
  if (!kind.isBatch) return new Uint8Array(body.subarray(0, bodyHeadBytes));
  return joinBatch((splitBatch(body) ?? []).map((part) => part.subarray(0, partHeadBytes)));
}

/** Returns the first different statements of a body, without their values. A BEGIN is shown only if nothing follows it. */
export function bodySummary(format: BodyFormat | null, body: Uint8Array, schema?: KnownSchema): string {
  if (format === null) return "(change of databases or tokens)";
  const shown = new Set<string>();
  let fallback = unknownSql;
  for (const text of textsOf(format, body.subarray(0, bodyHeadBytes))) {
    const summary = sqlSummary(encoder.encode(text), undefined, schema);
    if (summary.toUpperCase().startsWith("BEGIN") && !summary.includes(";")) fallback = summary;
    else if (summary !== "") shown.add(summary);
    if (shown.size === statementsMax) break;
  }
  const joined = [...shown].join("; ") || fallback;
  return joined.length > shownMax ? `${joined.slice(0, shownMax - 1)}…` : joined;
}

/**
 * Returns a body's first schema change for a log, up to the name of its object. SQLite has not accepted this SQL, and after a
 * misplaced quote, values can't be told from names.
 */
export function schemaChangeSummary(format: BodyFormat | null, body: Uint8Array): string {
  for (const text of format === null ? [] : textsOf(format, body.subarray(0, bodyHeadBytes))) {
    for (const range of statementRanges(text)) {
      const sql = text.slice(...range);
      if (isSchemaChange(sql)) return summaryToName(sql);
    }
  }
  return unknownSql;
}

function summaryToName(sql: string): string {
  const tokens = tokensOf(sql);
  let nameAt = tokens.findIndex((token) => !beforeName.test(wordOf(token)));
  if (tokens[nameAt + 1]?.text === ".") nameAt += 2;
  const summary = sqlSummary(encoder.encode(sql.slice(0, tokens[nameAt]?.end)));
  return nameAt >= 0 && nameAt < tokens.length - 1 ? `${summary} …` : summary;
}
