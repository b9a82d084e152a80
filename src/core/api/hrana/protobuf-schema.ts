/**
 * A field of a protobuf message, and its location in the equivalent JSON object. `int` is int32, uint32 or uint64, a number in
 * JSON. `decimal` is sint64, a string in JSON. `bytes` are base64.
 */
export interface Field {
  readonly number: number;
  readonly kind: "int" | "decimal" | "double" | "bool" | "text" | "bytes" | Message;
  /** The object's member with the value. Null: the value is the object itself. */
  readonly member: string | null;
  /** The value of the object's member `type`, if only objects of that type have the field. */
  readonly type: string | null;
  /** The member that has the object. Null: the object is the message's own. */
  readonly within: string | null;
  /** `required` has the value zero if it is missing. `map` has the items of a list that are not null, with their indexes. */
  readonly count: "optional" | "required" | "list" | "map";
}

export type Message = readonly Field[];

const wireTypes = { int: 0, decimal: 0, bool: 0, double: 1, text: 2, bytes: 2 } as const;

/** Returns the varint before a field's value: its number and its wire type. */
export const tagOf = ({ number, kind }: Field): number => number * 8 + (typeof kind === "string" ? wireTypes[kind] : 2);

type Kind = Field["kind"];

function field(number: number, member: string | null, kind: Kind, count: Field["count"] = "optional"): Field {
  return { number, kind, member, type: null, within: null, count };
}

/** One of several types, whose only member has the value. */
function choice(number: number, type: string, member: string | null, kind: Kind): Field {
  return { ...field(number, member, kind), type };
}

/** One of several types, whose members are those of the message. */
const variant = (number: number, type: string, kind: Message): Field => choice(number, type, null, kind);

const value = [
  variant(1, "null", []),
  choice(2, "integer", "value", "decimal"),
  choice(3, "float", "value", "double"),
  choice(4, "text", "value", "text"),
  choice(5, "blob", "base64", "bytes"),
];
const error = [field(1, "message", "text"), field(2, "code", "text")];
const column = [field(1, "name", "text"), field(2, "decltype", "text")];
const row = [field(1, null, value, "list")];

const statement = [
  field(1, "sql", "text"),
  field(2, "sql_id", "int"),
  field(3, "args", value, "list"),
  field(4, "named_args", [field(1, "name", "text", "required"), field(2, "value", value)], "list"),
  field(5, "want_rows", "bool"),
];
const statementResult = [
  field(1, "cols", column, "list"),
  field(2, "rows", row, "list"),
  field(3, "affected_row_count", "int"),
  field(4, "last_insert_rowid", "decimal"),
  field(6, "rows_read", "int"),
  field(7, "rows_written", "int"),
  field(8, "query_duration_ms", "double"),
];

const condition: Field[] = [];
const conditions = [field(1, "conds", condition, "list")];
condition.push(
  choice(1, "ok", "step", "int"),
  choice(2, "error", "step", "int"),
  choice(3, "not", "cond", condition),
  variant(4, "and", conditions),
  variant(5, "or", conditions),
  variant(6, "is_autocommit", []),
);
const batch = [field(1, "steps", [field(1, "condition", condition), field(2, "stmt", statement)], "list")];
const entryOf = (kind: Message): Message => [field(1, "key", "int"), field(2, "value", kind)];
const batchResult = [
  field(1, "step_results", entryOf(statementResult), "map"),
  field(2, "step_errors", entryOf(error), "map"),
];

const describeResult = [
  field(1, "params", [field(1, "name", "text")], "list"),
  field(2, "cols", column, "list"),
  field(3, "is_explain", "bool"),
  field(4, "is_readonly", "bool"),
];

/** The first message of a cursor. Entries follow it. */
export const cursorResponse: Message = [field(1, "baton", "text")];
export const cursorRequest: Message = [field(1, "baton", "text"), field(2, "batch", batch)];
export const cursorEntry: Message = [
  variant(1, "step_begin", [field(1, "step", "int"), field(2, "cols", column, "list")]),
  variant(2, "step_end", [field(1, "affected_row_count", "int"), field(2, "last_insert_rowid", "decimal")]),
  variant(3, "step_error", [field(1, "step", "int"), field(2, "error", error)]),
  choice(4, "row", "row", row),
  choice(5, "error", "error", error),
];

const text = [field(1, "sql", "text"), field(2, "sql_id", "int")];
const textId = field(1, "sql_id", "int", "required");
const cursorId = field(1, "cursor_id", "int", "required");
const fetched = [field(1, "entries", cursorEntry, "list"), field(2, "done", "bool")];
const result = (kind: Message): Message => [field(1, "result", kind)];

/**
 * A type of request. The numbers are those of its field in a pipeline and over a WebSocket; null: it does not exist there. `version`
 * is the first one whose WebSockets have it. Over a WebSocket a request on a stream has `stream_id` before its other fields.
 */
type RequestType = readonly [
  type: string,
  inPipeline: number | null,
  inSocket: number | null,
  version: number,
  isOnStream: boolean,
  request: Message,
  response: Message,
];

const requestTypes: readonly RequestType[] = [
  ["close", 1, null, Number.POSITIVE_INFINITY, true, [], []],
  ["open_stream", null, 2, 1, true, [], []],
  ["close_stream", null, 3, 1, true, [], []],
  ["execute", 2, 4, 1, true, [field(1, "stmt", statement)], result(statementResult)],
  ["batch", 3, 5, 1, true, [field(1, "batch", batch)], result(batchResult)],
  ["open_cursor", null, 6, 3, true, [cursorId, field(2, "batch", batch)], []],
  ["close_cursor", null, 7, 3, false, [cursorId], []],
  ["fetch_cursor", null, 8, 3, false, [cursorId, field(2, "max_count", "int", "required")], fetched],
  ["sequence", 4, 9, 2, true, text, []],
  ["describe", 5, 10, 2, true, text, result(describeResult)],
  ["store_sql", 6, 11, 2, false, [textId, field(2, "sql", "text", "required")], []],
  ["close_sql", 7, 12, 2, false, [textId], []],
  ["get_autocommit", 8, 13, 3, true, [], [field(1, "is_autocommit", "bool")]],
];

/** Returns whether the WebSockets of a version have a type of request, in JSON or in protobuf. */
export const hasRequest = (version: number, type: unknown): boolean =>
  requestTypes.some(([name, , , first]) => name === type && version >= first);

const onStream = (fields: Message): Message => [
  field(1, "stream_id", "int", "required"),
  ...fields.map((each) => ({ ...each, number: each.number + 1 })),
];

const requestId = field(1, "request_id", "int", "required");
const streamRequest: Field[] = [];
const streamResponse: Field[] = [];
const socketRequest = [requestId];
const socketResponse = [requestId];
for (const [type, inPipeline, inSocket, , isOnStream, request, response] of requestTypes) {
  if (inPipeline !== null) {
    streamRequest.push(variant(inPipeline, type, request));
    streamResponse.push(variant(inPipeline, type, response));
  }
  if (inSocket !== null) {
    socketRequest.push({ ...variant(inSocket, type, isOnStream ? onStream(request) : request), within: "request" });
    socketResponse.push({ ...variant(inSocket, type, response), within: "response" });
  }
}

export const pipelineRequest: Message = [field(1, "baton", "text"), field(2, "requests", streamRequest, "list")];
export const pipelineResponse: Message = [
  field(1, "baton", "text"),
  field(3, "results", [choice(1, "ok", "response", streamResponse), choice(2, "error", "error", error)], "list"),
];

/** A client's message over a WebSocket. */
export const clientMessage: Message = [
  variant(1, "hello", [field(1, "jwt", "text")]),
  variant(2, "request", socketRequest),
];
export const serverMessage: Message = [
  variant(1, "hello_ok", []),
  variant(2, "hello_error", [field(1, "error", error)]),
  variant(3, "response_ok", socketResponse),
  variant(4, "response_error", [requestId, field(2, "error", error)]),
];
