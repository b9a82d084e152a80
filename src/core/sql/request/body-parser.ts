import { assert, done, failed, type Outcome } from "../../base/mod.ts";
import { type BodyFormat, collectAfter, type HranaFormat, isHrana, notUtf8, toUtf8, utf16Of } from "../results/mod.ts";
import { type BatchPart, splitBatch } from "./batch.ts";
import { disallowedPragma, isDisallowedPragma } from "./disallowed-pragma.ts";
import type { HranaBody } from "./hrana-body.ts";
import { parseHrana } from "./hrana-parser.ts";
import type { HranaStream } from "./hrana-stream.ts";
import { JsonScanner } from "./json-scanner.ts";
import { nameFault } from "./parameter-name.ts";
import { ParameterReader } from "./parameter-reader.ts";
import type { Parameter, ParsedBody, ParsedStatement, Statements } from "./parsed-body.ts";

const invalidJson = "invalid JSON body";
const invalidRequest = "invalid request";
const noParameters: readonly Parameter[] = [];
/** Replaces a text that begins with U+0000. Unlike an empty text, a blank one has an entry in the response. */
const blank = new Uint8Array([0x20]);

/** A thread's memory for the parsed form of requests. */
export interface ParseMemory {
  /** See `StatementLimits`. */
  readonly parseBytesMax?: number | undefined;
}

/** Memory for parsed requests on the smallest node. It suffices for the 32,766 parameters that SQLite allows. */
const parseBytesLeast = 16 * 1024 * 1024;
/** Memory that a parsed statement or parameter takes at most, with the garbage of a second reading. */
const itemBytes = 400;
/** Most statements and parameters that stay parsed. More would keep the garbage collector busy for longer than a second reading takes. */
const keptItemsMax = 64 * 1024;
/** Memory that each object, list and member in the JSON of a libSQL client takes on average. */
const tokenBytes = 120;
/** Most tokens that stay parsed. They take as much memory as `keptItemsMax` items. */
const keptTokensMax = (keptItemsMax * itemBytes) / tokenBytes;

const bytesMaxOf = ({ parseBytesMax = 0 }: ParseMemory): number => Math.max(parseBytesMax, parseBytesLeast);

/** The error of a body that is valid as far as it was read. */
const noMemory = "not enough memory for the values of this request: send fewer at a time";

/** Returns the answer to a body that `parseBody` has refused. */
export const refusedBody = (message: string) =>
  ({ type: "text", status: message === noMemory ? 503 : 400, message }) as const;

/**
 * Parses a request's body. The error is the first problem in reading order (`refusedBody`). Ignores bytes after the closing
 * bracket. Texts and blobs may be views of `body`. `sharers` is the number of bodies that stay parsed at the same time.
 */
export function parseBody(
  format: BodyFormat,
  body: Uint8Array,
  memory: ParseMemory = {},
  sharers = 1,
): Outcome<ParsedBody> {
  const keptMax = Math.min(bytesMaxOf(memory) / itemBytes, keptItemsMax) / sharers;
  if (format === "json") return parseJson(body, memory, keptMax);
  if (format === "batch") return parseBatch(body, memory, keptMax);
  if (isHrana(format)) return parsedRequests(parseRequests(format, body, memory));
  if (format === "transaction") return failed("no transaction has this token");
  assert(format !== "commit", "a COMMIT brings pages");
  const text = toUtf8(body);
  if (!text.ok) return text;
  const only = statement(text.value, noParameters);
  return done({ statements: [only], disallowedPragma: isDisallowedPragma(only.sql) });
}

/** Checks the whole body. Keeps its statements while they promise `keptMax` items at most, with their parameters. */
function parseJson(body: Uint8Array, memory: ParseMemory, keptMax: number): Outcome<ParsedBody> {
  const reader = new JsonBody(body, memory);
  let kept: ParsedStatement[] | null = [];
  let [length, items, isDisallowed] = [0, 0, false];
  for (let next = reader.next(); next !== null; next = reader.next()) {
    length++;
    items += 1 + next.parameters.length;
    isDisallowed ||= isDisallowedPragma(next.sql);
    // Once many statements have survived, V8 puts all further ones where only a full collection frees them.
    if (items > keptMax * Math.min(1, reader.scanner.progress + 1 / 64)) kept = null;
    kept?.push(next);
  }
  const { error } = reader;
  if (error !== null) return failed(error);
  const statements = kept ?? { length, [Symbol.iterator]: () => readAgain(body, memory) };
  return done({ statements, disallowedPragma: isDisallowed });
}

function* readAgain(body: Uint8Array, memory: ParseMemory): Generator<ParsedStatement> {
  const reader = new JsonBody(body, memory);
  for (let next = reader.next(); next !== null; next = reader.next()) yield next;
}

/** Parses each request on its own, so that an error in one doesn't affect the others. */
function parseBatch(batch: Uint8Array, memory: ParseMemory, keptMax: number): Outcome<ParsedBody> {
  const bodies = splitBatch(batch);
  if (bodies === null) return failed("invalid batch");
  const parts = bodies.map((body): BatchPart => {
    if (body.length === 0) return { statements: [], fault: null };
    const part = parseJson(body, memory, keptMax / bodies.length);
    if (!part.ok) return { statements: [], fault: part.error };
    if (part.value.disallowedPragma) return { statements: [], fault: disallowedPragma };
    return { statements: part.value.statements, fault: null };
  });
  const statements: Statements = {
    length: parts.reduce((sum, part) => sum + part.statements.length, 0),
    *[Symbol.iterator]() {
      for (const part of parts) yield* part.statements;
    },
  };
  return done({ statements, disallowedPragma: false, parts });
}

/** Does the same as `parseHrana` if the memory suffices for the parsed form of the whole body. That also bounds the response. */
export function parseRequests(
  form: HranaFormat,
  body: Uint8Array,
  memory: ParseMemory,
  stream: HranaStream | null = null,
): Outcome<HranaBody> {
  const tokensMax = bytesMaxOf(memory) / tokenBytes;
  const keptMax = Math.min(tokensMax, keptTokensMax);
  const tokens = body.length <= keptMax ? 0 : countTokens(body, tokensMax);
  return tokens > tokensMax ? failed(noMemory) : parseHrana(form, body, stream, tokens > keptMax);
}

/** Counts the objects, lists and members of a JSON text. Stops beyond `countMax`. */
function countTokens(json: Uint8Array, countMax: number): number {
  let count = 0;
  let isInString = false;
  for (let at = 0; at < json.length && count <= countMax; at++) {
    const byte = json[at];
    if (byte === 0x22) isInString = !isInString;
    else if (byte === 0x5c) at++;
    else if (!isInString && (byte === 0x2c || byte === 0x7b || byte === 0x5b)) count++;
  }
  return count;
}

function parsedRequests(hrana: Outcome<HranaBody>): Outcome<ParsedBody> {
  if (!hrana.ok) return hrana;
  return done({ statements: hrana.value.statements, disallowedPragma: false, hrana: hrana.value });
}

/** Reader of one JSON body, statement by statement. Its methods return null at the end, and after setting `#fault`. */
class JsonBody {
  readonly scanner: JsonScanner;
  readonly #parameters: ParameterReader;
  #count = 0;
  /** Null once the body has ended well. */
  #fault: string | null = invalidJson;

  constructor(body: Uint8Array, memory: ParseMemory) {
    this.scanner = new JsonScanner(body);
    this.#parameters = new ParameterReader(this.scanner, bytesMaxOf(memory) / itemBytes);
  }

  /** The reason for which `next` has returned null. Null: the body has ended. */
  get error(): string | null {
    const { bytes, wrongByte } = this.scanner;
    if (this.#fault === null) return null;
    return wrongByte >= 0 || utf16Of(bytes) !== null ? notUtf8(bytes, wrongByte) : this.#fault;
  }

  next(): ParsedStatement | null {
    const scanner = this.scanner;
    collectAfter(++this.#count);
    if (this.#count === 1) {
      if (!scanner.take(0x5b)) return this.#refuseToken();
      if (scanner.take(0x5d)) return this.#end("no statements");
    } else if (!scanner.take(0x2c)) return this.#end(scanner.take(0x5d) ? null : invalidJson);
    const first = scanner.peek();
    if (first === 0x5b) return this.#readParameterised();
    if (first !== 0x22) return this.#refuseToken();
    const text = scanner.readString();
    return text === null ? null : statement(text, noParameters);
  }

  /** Reads a statement with its parameters. Errors in the JSON take precedence over errors in its meaning. */
  #readParameterised(): ParsedStatement | null {
    const scanner = this.scanner;
    scanner.skip();
    if (scanner.take(0x5d)) return this.#end(invalidRequest);
    let text: Uint8Array | null = null;
    if (scanner.peek() === 0x22) {
      text = scanner.readString();
      if (text === null) return null;
    } else if (!scanner.skipValue()) return null;
    const list = this.#parameters.readRest();
    if (list === null) return null;
    if (list === "too many") return this.#end(noMemory);
    if (text === null) return this.#end(invalidRequest);
    return list.fault === null ? statement(text, list.parameters) : this.#end(list.fault);
  }

  /**
   * Sets "invalid request" for JSON that is not allowed here, and "invalid JSON body" for anything else. An opening
   * brace alone counts as JSON.
   */
  #refuseToken(): null {
    const scanner = this.scanner;
    return scanner.peek() === 0x7b || scanner.skipValue() ? this.#end(invalidRequest) : null;
  }

  #end(fault: string | null): null {
    this.#fault = fault;
    return null;
  }
}

function statement(text: Uint8Array, parameters: readonly Parameter[]): ParsedStatement {
  return { sql: upToNul(text), parameters, nameFault: parameters.length === 0 ? null : nameFault(parameters) };
}

/** SQLite reads a text up to its first U+0000 only. */
function upToNul(text: Uint8Array): Uint8Array {
  const end = text.indexOf(0);
  if (end < 0) return text;
  return end === 0 ? blank : text.subarray(0, end);
}
