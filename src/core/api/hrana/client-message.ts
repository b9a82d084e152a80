import { joinBytes } from "../../base/mod.ts";
import { isString, JsonScanner, NotJson, scalar, textOf, utf8Of } from "../../sql/request/mod.ts";
import { JsonWalk, type Visitor } from "./json-walk.ts";

/** Placeholder for an array, an object or an overlong string where a scalar was expected. */
export const invalid = Symbol("invalid value");
type Simple = string | number | boolean | null | typeof invalid;

const simpleMembers = ["type", "stream_id", "cursor_id", "sql_id", "max_count", "sql"] as const;
const messageMembers = ["type", "jwt", "request_id", "request"] as const;
const requestMembers = [...simpleMembers, "stmt", "batch"] as const;
const partMembers = ["sql_id", "stmt", "batch", "steps"] as const;
const statementMembers = ["sql_id"] as const;

/** The members of a request that the WebSocket itself needs. The thread that runs the request parses the rest. */
export type ClientRequest = { [Name in (typeof simpleMembers)[number]]?: Simple } & {
  /** The whole request, as a view of its message. */
  json: Uint8Array;
  /** The distinct values of `sql_id` in the request and its statements. */
  readonly textIds: Set<Simple>;
};

/** A message from a WebSocket client. `request` is null if it is not an object. */
export interface ClientMessage {
  type?: Simple;
  jwt?: Simple;
  request_id?: Simple;
  request?: ClientRequest | null;
}

/** Tokens have the size limit of an HTTP header, and IDs that of a long number. `storeText` rejects truncated SQL. */
const lengthsMax = { jwt: 64 * 1024, sql: 2 * 1024 * 1024, other: 64 } as const;
/** More than a client can store. */
const textIdsMax = 1_000;
/** A statement lies three objects deep: in the request, its batch and a step. */
const statementDepth = 3;
const escapeBytesMax = "\\u0000".length;
const encoder = new TextEncoder();

/** Lets other work run between the pieces of a long message. */
export type Pause = () => Promise<void>;

/** Reads a JSON message, at once if it is short. The result is null if it is not a JSON object. */
export function readMessage(bytes: Uint8Array, pause: Pause): ClientMessage | null | Promise<ClientMessage | null> {
  const json = new JsonScanner(bytes);
  if (json.kind() !== "object") return null;
  const message: ClientMessage = {};
  const visitor: Visitor<(typeof messageMembers)[number]> = {
    names: messageMembers,
    visit(name) {
      if (name !== "request") {
        message[name] = readSimple(json, name);
        return undefined;
      }
      message.request = json.kind() === "object" ? { json: bytes, textIds: new Set() } : null;
      return message.request === null ? undefined : requestVisitor(json, message.request);
    },
  };
  return walk(json, visitor, pause, () => (json.peek() < 0 ? message : null));
}

function requestVisitor(json: JsonScanner, request: ClientRequest): Visitor<(typeof requestMembers)[number]> {
  const start = json.at;
  const found = (id: Simple): void => {
    if (id !== null && request.textIds.size < textIdsMax) request.textIds.add(id);
  };
  return {
    names: requestMembers,
    visit(name) {
      if (name === "stmt" || name === "batch") return textIdFinder(json, found);
      request[name] = readSimple(json, name);
      return undefined;
    },
    end() {
      found(request.sql_id ?? null);
      request.json = json.bytes.subarray(start, json.at);
    },
  };
}

/**
 * Returns a request with SQL texts in place of their IDs, or null if that would add more than `addedMax` characters. Unknown IDs
 * stay, and are an error later.
 */
export function withTexts(
  request: Uint8Array,
  texts: ReadonlyMap<unknown, string>,
  addedMax: number,
  pause: Pause,
): Uint8Array | null | Promise<Uint8Array | null> {
  const json = new JsonScanner(request);
  const parts: Uint8Array[] = [];
  let [copied, added] = [0, 0];
  const finder = textIdFinder(json, (id, start, end) => {
    const sql = texts.get(id);
    // An ID that is an array or an object has not been read.
    if (sql === undefined || start < copied || start === end) return;
    added += sql.length + ',"sql":""'.length;
    if (added > addedMax) return;
    // The text goes last in its object, so that it overrides a `"sql":null`.
    const member = encoder.encode(`,"sql":${JSON.stringify(sql)}`);
    parts.push(request.subarray(copied, start), nullBytes, request.subarray(end, json.at - 1), member);
    copied = json.at - 1;
  });
  if (finder === undefined) return request;
  return walk(json, finder, pause, () => (added > addedMax ? null : joinBytes([...parts, request.subarray(copied)])));
}

const nullBytes = encoder.encode("null");

/**
 * Returns a visitor for a request or a part of one, unless the next value is no object. It calls `found` at the end of each object that
 * has a `sql_id`, with the position of that value.
 */
function textIdFinder(
  json: JsonScanner,
  found: (id: Simple, start: number, end: number) => void,
  depth = 0,
): Visitor<(typeof partMembers)[number]> | undefined {
  if (json.kind() !== "object") return undefined;
  let use: Parameters<typeof found> | undefined;
  return {
    names: depth < statementDepth ? partMembers : statementMembers,
    visit(name) {
      if (name === "steps" && json.kind() === "array")
        return { names: null, visit: () => textIdFinder(json, found, depth + 1) };
      if (name !== "sql_id") return textIdFinder(json, found, depth + 1);
      const start = json.at;
      use = [readSimple(json, name), start, json.at];
      return undefined;
    },
    end() {
      if (use !== undefined) found(...use);
    },
  };
}

/** Runs a visitor with a pause after each piece, and returns `result`, or null if the JSON is malformed. */
function walk<T>(json: JsonScanner, visitor: Visitor, pause: Pause, result: () => T): T | null | Promise<T | null> {
  const walker = new JsonWalk(json, visitor);
  const readPiece = (): T | null | typeof unfinished => {
    try {
      return walker.readPiece() ? result() : unfinished;
    } catch (error) {
      if (error instanceof NotJson) return null;
      throw error;
    }
  };
  const first = readPiece();
  return first === unfinished ? readRest(readPiece, pause) : first;
}

const unfinished = Symbol("more pieces follow");

async function readRest<T>(readPiece: () => T | typeof unfinished, pause: Pause): Promise<T> {
  for (;;) {
    await pause();
    const read = readPiece();
    if (read !== unfinished) return read;
  }
}

/** Leaves an array or an object unread, so that the walk skips it. */
function readSimple(json: JsonScanner, name: string): Simple {
  const kind = json.kind();
  const value = kind === "array" || kind === "object" ? invalid : scalar(json);
  if (typeof value === "symbol") return invalid;
  if (!isString(value)) return value ?? null;
  if (name !== "sql")
    return value.bytes.length > lengthsMax[name === "jwt" ? name : "other"] ? invalid : textOf(utf8Of(value));
  const start = { ...value, bytes: value.bytes.subarray(0, (lengthsMax.sql + 1) * escapeBytesMax) };
  return textOf(utf8Of(start).subarray(0, lengthsMax.sql));
}
