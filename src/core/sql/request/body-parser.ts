import { done, failed, type Outcome } from "../../base/mod.ts";
import type { BodyFormat } from "../kinds/mod.ts";
import { isUtf16, notUtf8, refusal, type TextReply, toUtf8 } from "../results/mod.ts";
import { isMarked, splitBatch } from "./batch.ts";
import { BodyReader, InvalidBodyError, noMemory, type ParseMemory, refuse } from "./body-reader.ts";
import { disallowedPragma, isDisallowedPragma } from "./disallowed-pragma.ts";
import { parseHrana } from "./hrana-parser.ts";
import { closeList, NotJson, openList, openObject } from "./json-scanner.ts";
import { type JsonString, utf8Of } from "./json-text.ts";
import { readParameters } from "./parameter-reader.ts";
import {
  type BatchPart,
  type Parameter,
  type ParsedBody,
  type ParsedStatement,
  type Statements,
  upToNul,
} from "./parsed-body.ts";

/** Returns the error for the first parameter name that doesn't start with a letter, or null. */
function nameError(parameters: readonly Parameter[]): string | null {
  for (const { name } of parameters) {
    if (name !== null && !/^\p{L}/u.test(name)) return `name ${quoted(name)} does not begin with a letter`;
  }
  return null;
}

const shortEscapes = new Map([
  ['"', '\\"'],
  ["\\", "\\\\"],
  ["\u0007", "\\a"],
  ["\b", "\\b"],
  ["\f", "\\f"],
  ["\n", "\\n"],
  ["\r", "\\r"],
  ["\t", "\\t"],
  ["\v", "\\v"],
]);

/** Quotes a string like Go's `%q`. */
function quoted(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern matches control characters on purpose
  const escaped = text.replace(/["\\\u0000-\u001f\u007f]/g, (character) => {
    const code = character.charCodeAt(0);
    return shortEscapes.get(character) ?? `\\x${code.toString(16).padStart(2, "0")}`;
  });
  return `"${escaped}"`;
}

const noParameters: readonly Parameter[] = [];

/** Returns the reply to a body that `parseBody` has rejected. */
export const refusedBody = (message: string): TextReply =>
  refusal(message === noMemory ? "UNAVAILABLE" : "INVALID_REQUEST", message);

/**
 * Parses a request's body. The error is the first problem in reading order (see `refusedBody`). Strings and blobs may be views of
 * `body`. `sharers` is the number of bodies that are held in parsed form at the same time and share the memory limit.
 */
export function parseBody(
  format: BodyFormat,
  body: Uint8Array,
  memory: ParseMemory = {},
  sharers = 1,
): Outcome<ParsedBody> {
  switch (format) {
    case "json":
      return parseJson(new BodyReader(body, memory, sharers));
    case "text":
      return parseText(body);
    case "batch":
      return parseBatch("json", body, memory, sharers);
    case "transaction":
      return failed("no transaction has this token");
    case "pipeline":
    case "cursor":
    case "single": {
      const hrana = parseHrana(format, body, null, memory, sharers);
      if (!hrana.ok) return hrana;
      return done({ statements: hrana.value.statements, disallowedPragma: false, hrana: hrana.value });
    }
  }
}

function parseText(body: Uint8Array): Outcome<ParsedBody> {
  const text = toUtf8(body);
  if (!text.ok) return text;
  const only = statement(upToNul(text.value), noParameters);
  return done({ statements: [only], disallowedPragma: isDisallowedPragma(only.sql) });
}

/** Parses each request on its own, so that an error in one doesn't affect the others. */
export function parseBatch(
  format: "json" | "single",
  batch: Uint8Array,
  memory: ParseMemory,
  sharers: number,
): Outcome<ParsedBody> {
  const bodies = splitBatch(batch);
  if (bodies === null) return failed("invalid batch");
  const parts = bodies.map((body): BatchPart => {
    if (body.length === 0) return { statements: [], fault: null };
    const isTransaction = isMarked(body);
    const part = parseBody(format, isTransaction ? body.subarray(0, -1) : body, memory, sharers * bodies.length);
    if (!part.ok) return { statements: [], fault: part.error };
    if (part.value.disallowedPragma) return { statements: [], fault: disallowedPragma };
    return { statements: part.value.statements, fault: null, isTransaction };
  });
  const statements: Statements = {
    length: parts.reduce((sum, part) => sum + part.statements.length, 0),
    *[Symbol.iterator]() {
      for (const part of parts) yield* part.statements;
    },
  };
  return done({ statements, disallowedPragma: false, parts, hasHranaParts: format === "single" });
}

/** Parses rqlite's JSON. */
function parseJson(json: BodyReader): Outcome<ParsedBody> {
  let isDisallowed = false;
  try {
    if (json.peek() !== openList) refuseValue(json);
    const statements = json.readList((reader) => {
      const next = readStatement(reader);
      isDisallowed ||= isDisallowedPragma(next.sql);
      return next;
    });
    if (json.peek() >= 0) refuse("invalid JSON body: more follows the array of statements, so put them all into one");
    return statements.length === 0 ? failed("no statements") : done({ statements, disallowedPragma: isDisallowed });
  } catch (error) {
    if (error instanceof InvalidBodyError) return failed(error.message);
    if (!(error instanceof NotJson)) throw error;
    const isMisencoded = error.wrongByte >= 0 || isUtf16(json.bytes);
    return failed(isMisencoded ? notUtf8(json.bytes, error.wrongByte) : "invalid JSON body");
  }
}

/** Reads a SQL string, or an array of a SQL string and its parameters. JSON syntax errors take precedence over other errors. */
function readStatement(json: BodyReader): ParsedStatement {
  if (json.kind() === "string") return statement(sqlOf(json.readString()), noParameters);
  if (json.peek() !== openList) refuseValue(json);
  const start = json.at;
  if (json.enter(closeList) && json.kind() === "string")
    return statement(sqlOf(json.readString()), readParameters(json));
  json.at = start;
  return refuseValue(json);
}

/** Rejects an unexpected value, after checking its syntax. For an object, the opening brace alone counts as valid JSON. */
function refuseValue(json: BodyReader): never {
  if (json.peek() !== openObject) json.skipValue();
  refuse("invalid request");
}

/** JSON can have U+0000 only as an escape. */
const sqlOf = (text: JsonString): Uint8Array => (text.isEscaped ? upToNul(utf8Of(text)) : text.bytes);

function statement(sql: Uint8Array, parameters: readonly Parameter[]): ParsedStatement {
  return { sql, parameters, nameError: parameters.length === 0 ? null : nameError(parameters) };
}
