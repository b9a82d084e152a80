import { decodeContinuation } from "../../base/mod.ts";
import type { BodyFormat } from "../kinds/mod.ts";
import { beginsWith, readStatement, type StatementWords } from "../words/mod.ts";
import { isSessionBaton, mayCarryTimeout, sessionBatonSource } from "./baton.ts";
import { closeList, closeObject, openList, openObject } from "./json-scanner.ts";
import { utf8Of } from "./json-text.ts";
import { plainWrite, type RequestSummary, SummaryBuilder } from "./summary.ts";

/** The main thread scans at most this much of a body, which takes about 1 ms in the worst case. */
const readBytesMax = 64 * 1024;
/** How much of a large body's end, or of a baton's beginning, is searched. */
const batonBytesMax = 512;
/** These can't match inside a JSON string, where the quotes would be escaped. */
const lastBaton = new RegExp(String.raw`"baton"\s*:\s*"(${sessionBatonSource})"`);
const lastRequests = /"(?:sql|type)"\s*:\s*"([^"]*)/g;
const isEnding = beginsWith("commit", "end", "rollback", "close");

const space = 0x20;
const quote = 0x22;
const backslash = 0x5c;
const colon = 0x3a;
/** JSON nesting depth of a pipeline's requests. An `sql` member at this depth is not a single statement to execute. */
const requestDepth = 3;
const decoder = new TextDecoder();
const unknownText: StatementWords = { type: "other" };
const verbLength = 6;
const commonVerbs: readonly { readonly verb: string; readonly words: StatementWords }[] = [
  { verb: "select", words: { type: "read" } },
  { verb: "insert", words: { type: "write" } },
  { verb: "update", words: { type: "write" } },
  { verb: "delete", words: { type: "write" } },
];

/** The scan of rqlite's JSON ends at the first write, so all bodies that begin with INSERT, UPDATE or DELETE share this summary. */
const changeSummary: RequestSummary = { ...plainWrite, commits: "implicitly", isRepeatable: false };

/** Summarizes a body for routing. Does not validate the JSON; the thread that runs the body does that. */
export function summaryOf(format: BodyFormat, body: Uint8Array<ArrayBuffer>): RequestSummary {
  const isPartial = body.length >= readBytesMax;
  const head = isPartial ? body.subarray(0, readBytesMax) : body;
  switch (format) {
    case "json":
      return !isPartial && beginsWithChange(body) ? changeSummary : walkStatements(head).takeClosed(isPartial);
    case "text": {
      const summary = new SummaryBuilder();
      const first = readStatement(head);
      if (first.type === "pragma") summary.addScript(head);
      else summary.add(first);
      return summary.takeClosed(isPartial);
    }
    case "batch":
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
      // If it ends a transaction, assume none stays open: a large batch is cheaper without a session, and would otherwise run twice.
      if ([...end.matchAll(lastRequests)].some(([, text = ""]) => isEnding(text)))
        summary.add({ type: "rollback", end: 0 });
      return summary.take(true);
    }
  }
}

function beginsWithChange(json: Uint8Array): boolean {
  if (json[0] !== openList) return false;
  const first = nextToken(json, 0);
  const start = json[first] === openList ? nextToken(json, first) : first;
  return json[start] === quote && commonWordsAt(json, start)?.type === "write";
}

/** Collects the statements in rqlite's JSON up to the first write. Each is a string, or an array that starts with one. */
function walkStatements(json: Uint8Array): SummaryBuilder {
  const summary = new SummaryBuilder();
  let depth = 0;
  let isFirst = false;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at];
    if (byte === quote) {
      const end = closingQuote(json, at);
      if (depth === 1 || isFirst) addText(summary, json, at, end);
      if (summary.writes) break;
      isFirst = false;
      at = end;
    } else if (byte === openObject && depth === 0) break;
    else if (byte === openList || byte === openObject) isFirst = ++depth === 2 && byte === openList;
    else if (byte === closeList || byte === closeObject) depth--;
  }
  return summary;
}

function addText(summary: SummaryBuilder, json: Uint8Array, start: number, end: number): void {
  const words = wordsAt(json, start, end);
  if (words.type === "pragma") summary.addPragmaText(textAt(json, start, end));
  else summary.add(words);
}

const members = ["sql", "type", "args", "baton", "named_args", "sql_id"] as const;
const requestTypes = ["sequence", "store_sql", "close"] as const;

/** Collects the statements in the JSON of a libSQL client. */
function walkRequests(json: Uint8Array): SummaryBuilder {
  const summary = new SummaryBuilder();
  let depth = 0;
  /** The member whose value comes next. */
  let member: (typeof members)[number] | null = null;
  /** The current request's type and SQL, which may come in either order. */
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

function readBaton(json: Uint8Array, start: number, end: number, summary: SummaryBuilder): void {
  const baton = decoder.decode(json.subarray(start + 1, Math.min(end, start + batonBytesMax)));
  summary.hasBaton = true;
  if (isSessionBaton(baton)) summary.baton = baton;
  else summary.hasTimeout ||= mayCarryTimeout(baton);
}

/** Returns the name that matches the string between the two quotes, or null. */
function oneOf<Name extends string>(names: readonly Name[], json: Uint8Array, start: number, end: number): Name | null {
  for (const name of names) {
    if (name.length !== end - start - 1) continue;
    let same = 0;
    while (same < name.length && name.charCodeAt(same) === json[start + 1 + same]) same++;
    if (same === name.length) return name;
  }
  return null;
}

/** Returns the position of the first byte after `at` that is not white space. */
function nextToken(json: Uint8Array, at: number): number {
  let next = at + 1;
  while (next < json.length && (json[next] ?? 0) <= 0x20) next++;
  return next;
}

const isFollowedByColon = (json: Uint8Array, at: number): boolean => json[nextToken(json, at)] === colon;

/** Whether the member whose name ends at `at` has the value null. */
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

/** Decodes the string between the two quotes. A truncated or invalid escape yields an arbitrary character. */
function textAt(json: Uint8Array, start: number, end: number): Uint8Array {
  const raw = json.subarray(start + 1, end);
  return utf8Of({ bytes: raw, isEscaped: raw.includes(backslash) });
}

/** Classifies the statement between the two quotes. Most start with their verb, and then need not be unescaped. */
const wordsAt = (json: Uint8Array, start: number, end: number): StatementWords =>
  commonWordsAt(json, start) ?? readStatement(textAt(json, start, end));

function commonWordsAt(json: Uint8Array, start: number): StatementWords | null {
  const afterVerb = json[start + 1 + verbLength];
  if (afterVerb === space || afterVerb === backslash)
    for (const { verb, words } of commonVerbs) if (hasLetters(json, start + 1, verb)) return words;
  return null;
}

/** Returns whether the letters of a lowercase word begin at `from`, in either case. */
function hasLetters(json: Uint8Array, from: number, word: string): boolean {
  let same = 0;
  while (same < word.length && ((json[from + same] ?? 0) | 0x20) === word.charCodeAt(same)) same++;
  return same === word.length;
}
