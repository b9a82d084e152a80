/** JSON Schemas of bodies. Those of responses allow further members, so that a generated client survives an upgrade of its server. */
import { clientPermissions, tokenPermissions } from "../../auth/mod.ts";
import { type JsonObject, tableActions } from "../../base/mod.ts";
import { limitRules } from "../../sql/request/mod.ts";

export type Schema = JsonObject;
type Members = Readonly<Record<string, Schema>>;

export const string: Schema = { type: "string" };
export const integer: Schema = { type: "integer", format: "int64" };
export const number: Schema = { type: "number" };
export const boolean: Schema = { type: "boolean" };
export const time: Schema = { ...string, format: "date-time" };
export const databaseName: Schema = { ...string, pattern: "^[a-z0-9_-]{1,64}$" };

export const ref = (name: string): Schema => ({ $ref: `#/components/schemas/${name}` });
export const choice = (...words: readonly string[]): Schema => ({ ...string, enum: words });
export const listOf = (items: Schema): Schema => ({ type: "array", items });
export const mapOf = (values: Schema | true): Schema => ({ type: "object", additionalProperties: values });
const anyOf = (...alternatives: readonly Schema[]): Schema => ({ anyOf: alternatives });
export const nullable = (schema: Schema): Schema => ({ ...schema, type: [schema.type, "null"] });
const described = (schema: Schema, description: string): Schema => ({ ...schema, description });

/** Returns the schema of an object. It allows further members. */
export function object(required: Members, optional: Members = {}): Schema {
  const names = Object.keys(required);
  return { type: "object", properties: { ...required, ...optional }, ...(names.length > 0 && { required: names }) };
}

/** Marks a request body in which the node refuses unknown members. */
const closed = (schema: Schema): Schema => ({ ...schema, additionalProperties: false });

const scalars = [string, integer, number, boolean, { type: "null" }];
const bytes = described(listOf({ type: "integer", minimum: 0, maximum: 255 }), "A BLOB as its bytes.");
const seconds = described(number, "Seconds, with `timings`.");
const epochMs = described(integer, "Milliseconds since 1970.");
const count = described(nullable(integer), "Null if unknown.");
const requestError = described(string, "The request failed as a whole. The text says whether it was carried out.");
const tokenTables = described(
  mapOf(listOf(choice(...tableActions))),
  "The only actions that the token may take, by table. `*` stands for all tables that are not listed.",
);
const row = mapOf(ref("Value"));
const rows = listOf(listOf(ref("Value")));
const limits = Object.values(limitRules).map(({ name, range }) => {
  const type = nullable(range.includes("whole") ? integer : number);
  return [name, described({ ...type, exclusiveMinimum: 0 }, `Must be ${range}. Null removes the limit.`)];
});

const statements: Members = {
  Statements: { ...listOf(ref("Statement")), minItems: 1 },
  // `prefixItems` would be more exact, but openapi-typescript then refuses the parameters.
  Statement: described(
    anyOf(string, { ...listOf(anyOf(ref("Parameter"), ref("NamedParameters"))), minItems: 1 }),
    "An SQL text, or an array that begins with an SQL text and goes on with its parameters.",
  ),
  Parameter: described(anyOf(...scalars, bytes), "A string such as `x'00ff'` is stored as a BLOB."),
  NamedParameters: mapOf(ref("Parameter")),
  Value: described(anyOf(...scalars, bytes, ref("TaggedValue")), "A BLOB is base64, or an array with `blob_array`."),
  TaggedValue: described(
    object({}, { integer: string, real: choice("Infinity", "-Infinity"), blob: string, text: string, bytes: integer }),
    "With `exact`, a value that JSON can't express. With `value_max`, the start of a value whose full length is `bytes`.",
  ),
  Result: object(
    {},
    {
      error: described(string, "The statement failed."),
      error_v2: described(
        object({ message: string }, { sqlite: object({ code: integer, extended_code: integer }) }),
        "The same failure, with SQLite's result codes if it has any.",
      ),
      last_insert_id: integer,
      rows_affected: described(integer, "Absent if it is 0."),
      columns: listOf(string),
      types: described(anyOf(listOf(string), mapOf(string)), "The columns' types; by name with `associative`."),
      values: described(rows, "Absent if there are no rows."),
      rows: described(nullable(listOf(row)), "Replaces `columns` and `values` with `associative`."),
      more: described(boolean, "`rows_max` has cut the result."),
      time: seconds,
    },
  ),
  Results: object(
    { results: described(listOf(ref("Result")), "One entry for each statement, in order.") },
    { error: requestError, time: seconds, raft_index: integer, sequence_number: described(integer, "With `queue`.") },
  ),
  Analysis: object(
    { results: listOf(object({ original: string }, { rewritten: string, error: string })) },
    { error: requestError, time: seconds },
  ),
  Import: object({
    table: string,
    created: boolean,
    rows: integer,
    columns: listOf(object({ name: string, type: string })),
    warnings: described(listOf(string), "What was left out or kept as text, and the option that changes it."),
  }),
  Table: object({
    name: string,
    type: choice("table", "view", "virtual"),
    rows: count,
    rows_exact: boolean,
    bytes: count,
  }),
  Tables: object({ tables: listOf(ref("Table")) }),
  RowChange: object(
    { op: choice("INSERT", "UPDATE", "DELETE", "SCHEMA") },
    { database: string, table: string, old_row_id: integer, new_row_id: integer, before: row, after: row, sql: string },
  ),
  Event: object(
    { type: choice("position", "commit", "reset", "result", "patch", "end") },
    {
      id: described(string, "Send it as `Last-Event-ID` to resume after this event."),
      index: described(integer, "The log entry."),
      commit_timestamp: epochMs,
      events: listOf(ref("RowChange")),
      more: described(boolean, "A further part of this commit follows."),
      row: described(integer, "The number of this part's first change."),
      reason: choice("load", "dropped", "created", "gap", "cluster", "stopping", "busy", "denied", "unavailable"),
      oldest: described(integer, "After a `gap`, the first log entry that is available."),
      message: string,
      query: described(integer, "The number of the `q`, from 0."),
      result: ref("Result"),
      at: described(integer, "A patch removes `remove` rows from this row on, and inserts `insert` there."),
      remove: integer,
      insert: listOf(anyOf(listOf(ref("Value")), row)),
    },
  ),
  HranaMessage: {
    ...described(mapOf(true), "A message of libSQL's protocol, Hrana, as its specification defines it."),
    externalDocs: { url: "https://github.com/tursodatabase/libsql/blob/main/docs/HRANA_3_SPEC.md" },
  },
  HranaError: object({ message: string, code: string }, { error: string, extended_code: string }),
};

const clusterReport: Members = {
  time: epochMs,
  node: described(string, "The node that answers."),
  leader: nullable(string),
  term: integer,
  nodes: listOf(ref("Member")),
  events: listOf(ref("MemberEvent")),
};

const administration: Members = {
  Limits: closed(object({}, Object.fromEntries(limits))),
  Database: object({
    name: databaseName,
    bytes: integer,
    limits: object({}, Object.fromEntries(limits)),
    user_version: integer,
  }),
  Databases: object({ databases: listOf(ref("Database")), next: nullable(string) }),
  DatabaseName: object(
    { name: databaseName },
    { at: { type: "string", format: "date-time" }, warning: { type: "string" } },
  ),
  NewDatabase: closed(object({}, { limits: ref("Limits") })),
  DatabaseChange: {
    ...closed(
      object(
        {},
        {
          name: databaseName,
          limits: ref("Limits"),
          release: described(boolean, "If `true`, and alone, releases the free pages."),
        },
      ),
    ),
    minProperties: 1,
  },
  NewToken: closed(
    object(
      { perms: listOf(choice(...tokenPermissions)) },
      { tables: tokenTables, db: { anyOf: [databaseName, choice("(default)")] }, expires: string, subject: string },
    ),
  ),
  TokenChange: {
    ...closed(
      object(
        {},
        {
          perms: listOf(choice(...tokenPermissions)),
          tables: nullable(tokenTables),
          expires: described(nullable(string), "The lifetime from now on. Null means for ever."),
          rotate: described(string, "Makes a new secret, and says for how long the old one still works."),
        },
      ),
    ),
    minProperties: 1,
  },
  Token: object(
    { name: string, perms: listOf(string), db: nullable(string), expires: nullable(string), subject: nullable(string) },
    {
      tables: tokenTables,
      secret: string,
      overlap_ends: described(string, "Present while an old secret still works: when the last one stops working."),
      seen: described(
        object({ at: string, connected: boolean, outbox_pending: count, outbox_rejected: count }),
        "Present in the list once a guest has used the token: when it was last seen, and its last reported counts.",
      ),
      invalid: described(boolean, "Present if no current cluster key has sealed this token."),
    },
  ),
  Tokens: object({ tokens: listOf(ref("Token")), next: nullable(string) }),
  Erasure: object({ erased: boolean }),
  Reaping: object({ snapshots_reaped: integer, wals_checkpointed: integer }),
  Status: described(anyOf(mapOf(true), listOf({}), ...scalars), "Sections that vary by release, or the part at `key`."),
  MetricSamples: object({
    id: string,
    start_time: time,
    time,
    collection_interval: string,
    cdc_enabled: boolean,
    values: listOf(ref("MetricSample")),
  }),
  MetricSample: object(
    { timestamp: time, values: described(mapOf(mapOf(anyOf(number, string))), "By namespace and name.") },
    { errors: described(mapOf(string), "Why a namespace is missing.") },
  ),
  MetricMetadata: mapOf(mapOf(object({ type: choice("counter", "gauge", "info"), unit: string, description: string }))),
  Login: anyOf(object({ user: string, password: string }), object({ token: string })),
  NodeId: closed(object({ id: string })),
  Nodes: anyOf(object({ nodes: listOf(ref("Node")) }), mapOf(ref("Node"))),
  Node: object(
    { version: string, voter: boolean, reachable: boolean, leader: boolean },
    {
      id: string,
      api_addr: string,
      addr: string,
      time: number,
      time_s: string,
      error: string,
      guests_status: choice("ok", "unreachable"),
      guests_error: string,
      guests: described(nullable(listOf(ref("Guest"))), "Only with the parameter `guests`. Null if they are unknown."),
    },
  ),
  Guest: object(
    {
      name: string,
      token: string,
      addr: string,
      version: string,
      node: described(string, "The member that serves it."),
      connected_at: string,
      index: integer,
      lag_entries: integer,
      lag_ms: integer,
      copying: boolean,
    },
    {
      db: described(string, "Present if the guest holds only this named database."),
      outbox_pending: integer,
      outbox_rejected: integer,
    },
  ),
  Member: object({
    id: string,
    role: choice("leader", "follower", "candidate", "replica", "unreachable"),
    voter: boolean,
    api_url: nullable(string),
    version: nullable(string),
    index: described(count, "The node's newest committed entry."),
    lag: described(count, "The number of entries that the foremost node is ahead."),
    writes: count,
    reads: count,
    database_bytes: count,
    memory_bytes: count,
    started_at: nullable(epochMs),
    clock_offset_ms: described(
      count,
      "How far the node's clock is ahead of the responding node's; negative if it is behind.",
    ),
    pid: count,
  }),
  MemberEvent: object({
    time: epochMs,
    type: choice("leader", "no-leader", "joined", "left", "started", "unreachable", "reachable"),
    node: nullable(string),
    term: integer,
  }),
  Cluster: object(clusterReport),
  ClusterEvent: anyOf(object({ type: choice("cluster"), ...clusterReport }), ref("Event")),
  AskedNode: object(
    { id: string, status: choice("ok", "unreachable") },
    {
      error: described(string, "Why the node is not included."),
      writer_stalled_ms: integer,
      omitted: described(integer, "The number of newer requests that are not listed."),
    },
  ),
  Activity: object({ activity: listOf(ref("RunningRequest")), nodes: listOf(ref("AskedNode")) }),
  RunningRequest: object({
    id: string,
    node: string,
    db: nullable(string),
    user: nullable(string),
    client: string,
    age_ms: number,
    state: string,
    holds_lock: boolean,
    sql: described(string, "Without values."),
  }),
  StatementStatistics: object({ statements: listOf(ref("StatementCost")), nodes: listOf(ref("AskedNode")) }),
  StatementCost: object({
    sql: described(string, "Without values, and empty with `by=db`."),
    db: nullable(string),
    calls: integer,
    total_ms: number,
    max_ms: number,
    rows_returned: integer,
    rows_scanned: integer,
    vm_steps: integer,
    auto_indexes: integer,
    first_seen: { ...string, format: "date-time" },
    estimated: described(boolean, "The sums include samples that stand for several runs."),
  }),
  Session: object(
    { login: choice("done", "none", "needed"), methods: listOf(choice("password", "token")) },
    {
      ended: described(
        choice("forgotten", "expired", "token", "password", "permission"),
        "Why the login in the request's cookie no longer works.",
      ),
      user: nullable(string),
      permissions: listOf(choice(...clientPermissions)),
      database: described(string, "The only database that this user reaches."),
      tables: tokenTables,
      version: string,
      node: string,
      loopback: boolean,
      recording_changes: boolean,
    },
  ),
};

export const schemas: Members = { ...statements, ...administration };
