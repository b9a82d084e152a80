import { joinBytes } from "../../base/mod.ts";
import {
  closeList,
  closeObject,
  isString,
  JsonScanner,
  NotJson,
  scalar,
  textOf,
  utf8Of,
} from "../../sql/request/mod.ts";

/** Placeholder for an array, an object or an overlong string where a scalar was expected. */
export const invalid = Symbol("invalid value");
type Simple = string | number | boolean | null | typeof invalid;

const simpleMembers = ["type", "stream_id", "cursor_id", "sql_id", "max_count", "sql"] as const;
const requestMembers = [...simpleMembers, "stmt", "batch"] as const;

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
const encoder = new TextEncoder();

/** Reads a JSON message without building its tree, which could take 30 times its size. Returns null if it is not a JSON object. */
export function readMessage(bytes: Uint8Array): ClientMessage | null {
  const json = new JsonScanner(bytes);
  const message: ClientMessage = {};
  try {
    const isObject = eachMember(json, ["type", "jwt", "request_id", "request"], (name) => {
      if (name === "request") message.request = readRequest(json);
      else message[name] = readSimple(json, name);
    });
    return isObject && json.peek() < 0 ? message : null;
  } catch (error) {
    if (error instanceof NotJson) return null;
    throw error;
  }
}

function readRequest(json: JsonScanner): ClientRequest | null {
  const start = json.at;
  const request: ClientRequest = { json: json.bytes, textIds: new Set() };
  const found = (id: Simple): void => {
    if (id !== null && request.textIds.size < textIdsMax) request.textIds.add(id);
  };
  const isObject = eachMember(json, requestMembers, (name) => {
    if (name === "stmt" || name === "batch") findTextIds(json, found);
    else request[name] = readSimple(json, name);
  });
  found(request.sql_id ?? null);
  request.json = json.bytes.subarray(start, json.at);
  return isObject ? request : null;
}

/**
 * Returns a request with SQL texts in place of their IDs, or null if that would add more than `addedMax` characters. Unknown IDs
 * stay, and are an error later.
 */
export function withTexts(
  request: Uint8Array,
  texts: ReadonlyMap<unknown, string>,
  addedMax: number,
): Uint8Array | null {
  const json = new JsonScanner(request);
  const parts: Uint8Array[] = [];
  let [copied, added] = [0, 0];
  findTextIds(json, (id, start, end) => {
    const sql = texts.get(id);
    if (sql === undefined || start < copied) return;
    added += sql.length + ',"sql":""'.length;
    if (added > addedMax) return;
    // The text goes last in its object, so that it overrides a `"sql":null`.
    const members = `null${textOf(request.subarray(end, json.at - 1))},"sql":${JSON.stringify(sql)}`;
    parts.push(request.subarray(copied, start), encoder.encode(members));
    copied = json.at - 1;
  });
  return added > addedMax ? null : joinBytes([...parts, request.subarray(copied)]);
}

/** Reads a request or a part of one. Calls `found` at the end of each object that has a `sql_id`, with the position of that value. */
function findTextIds(json: JsonScanner, found: (id: Simple, start: number, end: number) => void, depth = 0): void {
  let use: Parameters<typeof found> | undefined;
  // A statement lies three objects deep: in the request, its batch and a step.
  eachMember(json, depth < 3 ? (["sql_id", "stmt", "batch", "steps"] as const) : ["sql_id"], (name) => {
    const start = json.at;
    if (name === "sql_id") use = [readSimple(json, name), start, json.at];
    else if (name !== "steps" || json.kind() !== "array") findTextIds(json, found, depth + 1);
    else for (let more = json.enter(closeList); more; more = json.next(closeList)) findTextIds(json, found, depth + 1);
  });
  if (use !== undefined) found(...use);
}

/** Calls `read` before the value of each named member, and skips the others. Skips a value that is no object, and returns false. */
function eachMember<const Name extends string>(
  json: JsonScanner,
  names: readonly Name[],
  read: (name: Name) => void,
): boolean {
  if (json.kind() !== "object") {
    json.skipValue();
    return false;
  }
  for (let more = json.enter(closeObject); more; more = json.next(closeObject)) {
    const name = names[json.readWord(names)];
    json.readColon();
    if (name === undefined) json.skipValue();
    else read(name);
  }
  return true;
}

function readSimple(json: JsonScanner, name: string): Simple {
  const value = scalar(json);
  if (!isString(value)) return typeof value === "symbol" ? invalid : (value ?? null);
  if (name === "sql") return textOf(utf8Of(value).subarray(0, lengthsMax.sql));
  return value.bytes.length > lengthsMax[name === "jwt" ? name : "other"] ? invalid : textOf(utf8Of(value));
}
