import { decodeContinuation } from "../../base/mod.ts";
import type { BodyFormat } from "../results/mod.ts";
import { readStatement, type StatementWords } from "../words/mod.ts";
import { closeList, closeObject, openList, openObject } from "./json-scanner.ts";
import { utf8Of } from "./json-text.ts";
import { plainWrite, type RequestSummary, SummaryBuilder } from "./summary.ts";

/** The main thread reads no more of a body. The worst text of this length takes about 1 ms. */
const readBytesMax = 64 * 1024;
/** Length of a long body's end, or of a baton's beginning, that is searched. */
const batonBytesMax = 512;
const statefulBaton = String.raw`[12]\.[0-9a-f]{32}\.\d{1,15}\.\d{1,15}`;
const wholeBaton = new RegExp(`^${statefulBaton}$`);
/** No text in a body looks like these, because its quotes are escaped. */
const lastBaton = new RegExp(String.raw`"baton"\s*:\s*"(${statefulBaton})"`);
const lastVerb = /"(?:sql|type)"\s*:\s*"(?:commit|end|rollback|close)\b/i;

const [quote, backslash, colon] = [0x22, 0x5c, 0x3a];
/** Depth of a pipeline's requests in its JSON. A text that is their own member is no single statement. */
const requestDepth = 3;
const decoder = new TextDecoder();
const unknownText: StatementWords = { type: "other" };

/** Returns the outline of a body. It does not check the JSON: the thread that runs the body does. */
export function summaryOf(format: BodyFormat, body: Uint8Array<ArrayBuffer>): RequestSummary {
  const isPartial = body.length >= readBytesMax;
  const head = isPartial ? body.subarray(0, readBytesMax) : body;
  switch (format) {
    case "json":
      return walkStatements(head).takeClosed(isPartial);
    case "text": {
      const summary = new SummaryBuilder();
      const first = readStatement(head);
      if (first.type === "pragma") summary.addScript(head);
      else summary.add(first);
      return summary.takeClosed(isPartial);
    }
    case "batch":
    case "commit":
    case "databases":
      return plainWrite;
    case "transaction": {
      const inner = decodeContinuation(body);
      if (inner === null) return plainWrite;
      return { ...plainWrite, baton: inner.baton, changesSchema: summaryOf(inner.format, inner.body).changesSchema };
    }
    case "single":
      return walkRequests(head).takeClosed(isPartial);
    case "pipeline":
    case "cursor": {
      const summary = walkRequests(head);
      if (!isPartial) return summary.take(false);
      const end = decoder.decode(body.subarray(-batonBytesMax));
      // libSQL's clients begin their bodies with the baton, and others may end with it.
      summary.baton ??= lastBaton.exec(end)?.[1] ?? null;
      // A long batch is cheaper without a session, and a long first request of a transaction would run twice.
      if (lastVerb.test(end)) summary.add({ type: "rollback", end: 0 });
      return summary.take(true);
    }
  }
}

/** Collects the statements in rqlite's JSON up to the first write. It has texts, or lists that begin with a text. */
function walkStatements(json: Uint8Array): SummaryBuilder {
  const summary = new SummaryBuilder();
  let depth = 0;
  let isFirst = false;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at];
    if (byte === quote) {
      const end = closingQuote(json, at);
      if (depth === 1 || isFirst) summary.add(wordsAt(json, at, end));
      if (summary.writes) break;
      isFirst = false;
      at = end;
    } else if (byte === openObject && depth === 0) break;
    else if (byte === openList || byte === openObject) isFirst = ++depth === 2 && byte === openList;
    else if (byte === closeList || byte === closeObject) depth--;
  }
  return summary;
}

const members = ["sql", "type", "args", "baton", "named_args", "sql_id"] as const;
const requestTypes = ["sequence", "store_sql", "close"] as const;

/** Collects the statements in the JSON of a libSQL client. */
function walkRequests(json: Uint8Array): SummaryBuilder {
  const summary = new SummaryBuilder();
  let depth = 0;
  /** The member whose value comes next. */
  let member: (typeof members)[number] | null = null;
  /** The type and the text of the current request, which may come in any order. */
  let type: (typeof requestTypes)[number] | null = null;
  let [textStart, textEnd] = [0, 0];
  for (let at = 0; at < json.length; at++) {
    const byte = json[at];
    if (byte === quote) {
      const start = at;
      at = closingQuote(json, start);
      if (isFollowedByColon(json, at)) {
        member = oneOf(members, json, start, at);
        if (member === "sql_id" && depth > requestDepth && !isNull(json, at)) summary.add(unknownText);
      } else if (member === "sql" && depth === requestDepth) [textStart, textEnd] = [start, at];
      else if (member === "sql") summary.add(wordsAt(json, start, at));
      else if (member === "type" && depth === requestDepth) type = oneOf(requestTypes, json, start, at);
      else if (member === "baton" && depth === 1) readBaton(json, start, at, summary);
    } else if (byte === openList || byte === openObject) {
      if (member === "args" || member === "named_args") at = closingBracket(json, at);
      else depth++;
      member = null;
    } else if ((byte === closeList || byte === closeObject) && depth-- === requestDepth) {
      if (textEnd > 0 && type === "sequence") summary.addScript(textAt(json, textStart, textEnd));
      if (textEnd > 0 && type === "store_sql") summary.addStored(wordsAt(json, textStart, textEnd));
      summary.isClosed = type === "close";
      type = null;
      textEnd = 0;
    }
  }
  // The body is cut off within a long script.
  if (textEnd > 0) summary.addStored(wordsAt(json, textStart, textEnd));
  return summary;
}

/** A baton without a state on the leader lists the stream's settings first. */
function readBaton(json: Uint8Array, start: number, end: number, summary: SummaryBuilder): void {
  const baton = decoder.decode(json.subarray(start + 1, Math.min(end, start + batonBytesMax)));
  summary.hasBaton = true;
  if (wholeBaton.test(baton)) summary.baton = baton;
  else summary.hasTimeout ||= baton.includes("busy_timeout");
}

/** Returns the name that stands between the two quotes, or null. */
function oneOf<Name extends string>(names: readonly Name[], json: Uint8Array, start: number, end: number): Name | null {
  for (const name of names) {
    if (name.length !== end - start - 1) continue;
    let same = 0;
    while (same < name.length && name.charCodeAt(same) === json[start + 1 + same]) same++;
    if (same === name.length) return name;
  }
  return null;
}

/** Returns the position of the first byte behind `at` that is no white space. */
function nextToken(json: Uint8Array, at: number): number {
  let next = at + 1;
  while (next < json.length && (json[next] ?? 0) <= 0x20) next++;
  return next;
}

const isFollowedByColon = (json: Uint8Array, at: number): boolean => json[nextToken(json, at)] === colon;

/** Returns whether the value is null whose name ends at `at`. */
const isNull = (json: Uint8Array, at: number): boolean => json[nextToken(json, nextToken(json, at))] === 0x6e;

/** Returns the position of the quote that ends the string at `start`, or the length of the JSON. */
function closingQuote(json: Uint8Array, start: number): number {
  // A call of `indexOf` costs as much as this loop for a short string.
  const near = Math.min(json.length, start + 32);
  let at = start + 1;
  for (; at < near; at++) {
    if (json[at] === quote) return at;
    if (json[at] === backslash) at++;
  }
  for (at = json.indexOf(quote, at); at >= 0; at = json.indexOf(quote, at + 1)) {
    let before = at - 1;
    while (json[before] === backslash) before--;
    if ((at - before) % 2 === 1) return at;
  }
  return json.length;
}

/** Returns the position of the bracket that closes the one at `start`, or the length of the JSON. */
function closingBracket(json: Uint8Array, start: number): number {
  let depth = 0;
  for (let at = start; at < json.length; at++) {
    const byte = json[at];
    if (byte === quote) at = closingQuote(json, at);
    else if (byte === openList || byte === openObject) depth++;
    else if ((byte === closeList || byte === closeObject) && --depth === 0) return at;
  }
  return json.length;
}

/** Returns the text between the two quotes. An escape that is cut off or invalid becomes any character. */
function textAt(json: Uint8Array, start: number, end: number): Uint8Array {
  const raw = json.subarray(start + 1, end);
  return utf8Of({ bytes: raw, isEscaped: raw.includes(backslash) });
}

/** Reads the statement between the two quotes. Most begin with their verb, and then their escapes don't matter. */
function wordsAt(json: Uint8Array, start: number, end: number): StatementWords {
  const first = (json[start + 1] ?? 0) | 0x20;
  // The first letters of SELECT, INSERT, UPDATE and DELETE.
  if (first === 0x73 || first === 0x69 || first === 0x75 || first === 0x64) {
    const words = readStatement(json, start + 1);
    if (words.type === "read" || words.type === "write") return words;
  }
  return readStatement(textAt(json, start, end));
}
