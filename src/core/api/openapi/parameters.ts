/** Parameters of URLs and headers. A key is the parameter's name, with a suffix where one name has several meanings. */
import { type JsonObject, protocolTexts, resultLimitMax } from "../../base/mod.ts";
import { statementSorts } from "../../sql/statistics/mod.ts";
import { boolean, choice, databaseName, integer, listOf, number, type Schema, string, time } from "./schemas.ts";

const query = (schema: Schema, description: string): JsonObject => ({ in: "query", description, schema });
const needed = (parameter: JsonObject): JsonObject => ({ ...parameter, required: true });
const inPath = (schema: Schema, description: string): JsonObject => needed({ in: "path", description, schema });
const upTo = (maximum: number): Schema => ({ ...integer, minimum: 1, maximum });
/** A flag is on whatever its value, so a client must not be able to send `false`. */
const flag = (description: string): JsonObject => query({ ...boolean, const: true }, description);
const duration = (description: string): JsonObject =>
  query({ ...string, pattern: "^(0|([0-9]+(\\.[0-9]+)?(ns|us|ms|s|m|h))+)$", examples: ["10s"] }, description);

const sql = { ...string, minLength: 1, examples: ["SELECT * FROM foo"] };
const watched = query({ ...listOf(sql), minItems: 1, maxItems: 20 }, "Live queries.");
const tx = query(
  { ...string, minLength: 1 },
  "The token of an open transaction. It needs `seq`, and excludes `queue`, `level`, `transaction` and `db_timeout`.",
);
const seq = query(
  upTo(1e15 - 1),
  "The request's number in `tx`, from 1. Repeat a number to get a lost response again.",
);
const prefix = { ...string, pattern: "^[a-z0-9_-]{0,64}$" };

export const parameters = {
  db: query(databaseName, "The named database. If omitted, the default database or the one the user is bound to."),
  "db.dump": query(
    { anyOf: [databaseName, choice(protocolTexts.defaultDatabase)] },
    "The named database, or for SQL text `(default)`. A dump needs one of them if there are named databases, whereas a file then holds them all.",
  ),
  q: needed(query(sql, "An SQL text.")),
  transaction: flag("Runs all statements or none."),
  tx,
  seq,
  "tx.required": needed(tx),
  "seq.required": needed(seq),
  mode: query(choice("deferred", "immediate", "concurrent", "parallel", "readonly"), "`deferred` by default."),
  strict: flag(
    "Enforces foreign keys, refuses a DROP TABLE that would delete or change child rows, and never takes an unknown name in double quotes for a string.",
  ),
  queue: flag("Acknowledges at once, and writes a moment later. A crash can lose the write."),
  wait: flag("Responds only when the queued write, or the change of the leader, is done."),
  noleader: flag("Goes on without a leader: uses only this node's state."),
  level: query(
    choice("none", "weak", "linearizable", "strong", "auto"),
    "Read consistency; `linearizable` by default.",
  ),
  read_level: query(
    choice("none", "weak", "linearizable", "strong", "auto"),
    "Read consistency outside of transactions; `linearizable` by default.",
  ),
  freshness: duration("At the level `none`, fails unless the node has heard from the leader within this time."),
  freshness_strict: flag("The data must not be older than `freshness` either."),
  linearizable_timeout: duration("Limit for a linearizable read; 10 s by default."),
  lift_timeout: flag("Exempts the request from its database's `timeout_ms`. Needs the permission `all`."),
  db_timeout: duration("Limit for all statements of the request together; none by default."),
  timeout: duration(
    "Limit for waiting on other nodes; 30 s by default, and 10 min for a load, an import or a backup. If set, it also limits the wait of a large read behind slow downloads.",
  ),
  retries: query(integer, "Further attempts to reach another node."),
  redirect: flag("Responds with 301 instead of forwarding the request to the leader."),

  associative: flag("Returns rows as objects."),
  blob_array: flag("Returns BLOBs as arrays of bytes instead of base64."),
  exact: flag("Returns values as they are stored, in forms that show their storage class."),
  qualify_columns: flag("Prefixes column names with their table."),
  rows_max: query(upTo(resultLimitMax), "Cuts each result after this number of rows."),
  value_max: query(upTo(resultLimitMax), "Cuts each TEXT and BLOB after this number of bytes."),
  errors: query(
    choice("v1", "v2"),
    "Reports a failed statement only in `error`, or only in `error_v2`; in both by default.",
  ),
  raft_index: flag("Adds the request's index in the log."),
  timings: flag("Adds durations in seconds."),
  pretty: flag("Indents the JSON."),

  "fmt.rows": query(choice("csv", "ndjson"), "Streams the rows of one statement as a file."),
  "separator.export": query(choice("comma", "semicolon"), "The separator of `fmt=csv`."),
  lossless: flag(
    "The file keeps the type of every value, has no guards against formulas, and is read without guesses.",
  ),
  bom: flag("Begins `fmt=csv` with the byte order mark that Excel needs."),
  decimal: query(choice("point", "comma"), "The decimal mark in CSV."),
  table: needed(query({ ...string, minLength: 1 }, "The table. It is created if it is missing.")),
  footer: query(choice("keep", "drop"), "Whether last lines that may be a total or notes are stored or left out."),
  header: query(boolean, "Whether the first row has the columns' names."),
  skip: query({ ...upTo(1e9 - 1), minimum: 0 }, "The number of lines, or rows of a sheet, above the table."),
  columns: query(string, 'A JSON array with a name for each column, or null to leave it out: `["day",null]`.'),
  separator: query(string, "`comma`, `semicolon`, `tab`, `bar`, or one punctuation character."),
  dates: query(choice("dmy", "mdy", "keep"), "How to read dates such as `1/2/2026`."),
  encoding: query(string, "The text encoding, such as `windows-1250`."),
  types: query(string, "`integer`, `real`, `text`, `blob` or nothing for each column, such as `text,,real`."),
  sheet: query(string, "The sheet of an Excel file; by default the first visible one with cells."),
  tables: query(string, "Only these tables, separated by commas."),
  bytes: flag("Measures each table with its indexes, which reads all its pages."),
  "fmt.backup": query(
    choice("binary", "sql", "delete"),
    "`sql` is a dump, and `delete` a file that is not in WAL mode.",
  ),
  vacuum: flag("Compacts the file. It works only with `fmt=binary`, the default."),
  preserve_row_ids: query(boolean, "Keeps all row IDs, also those that are not an `INTEGER PRIMARY KEY`."),
  compress: flag("Compresses the body with gzip. `Content-Type` stays the same."),

  "q.watch": needed(watched),
  "q.changes": watched,
  patch: flag("Sends differences if they are less than half as long as the result."),
  interval: duration("Shortest time between two runs of a query; 100 ms by default, and at least 10 ms."),
  refresh: duration("Runs the queries at this interval even without a commit; at least 1 s."),
  pragmas: query(
    { type: "string" },
    "Turns these on, separated by commas: `case_sensitive_like`, `legacy_alter_table`, `recursive_triggers`.",
  ),
  since: query({ ...upTo(1e15 - 1), minimum: 0 }, "Begins after this log entry instead of now."),
  row_ids_only: flag("Leaves out `before` and `after`."),
  "Idempotency-Key": {
    in: "header",
    description: "Applies the write at most once, and gives a retry the first response.",
    schema: { ...string, minLength: 1, maxLength: 4096 },
  },
  once: query(string, "The idempotency key of quolite's own clients, as the JSON `[KEY]` or `[KEY,SEQ]`."),
  "Idempotency-Seq": {
    in: "header",
    description: "A higher number lets the client use its key again.",
    schema: { type: "integer", minimum: 0 },
  },
  "Last-Event-ID": { in: "header", description: "Resumes after the event with this ID, on any node.", schema: string },

  id: inPath(upTo(Number.MAX_SAFE_INTEGER), "The lease's ID."),
  "wait.lease": duration("Waits this long for the name to become free; at most 1 min."),

  "id.outbox": inPath({ ...string, minLength: 1 }, "An `id` from `GET /outbox`."),
  "after.outbox": query(
    { ...string, pattern: "^\\d{1,10}-\\d{1,10}-[\\da-f]{8}$" },
    "The `next` of the previous page.",
  ),
  "limit.outbox": query(upTo(1_000), "The length of a page of writes; 100 by default."),
  "state.outbox": query({ ...string, enum: ["pending", "rejected"] }, "Only the writes in this state."),
  "timeout.outbox": duration("Waits this long; 30 s by default, and at most 1 h."),

  "id.rejections": inPath({ ...string, pattern: "^[\\w.-]{1,80}$" }, "An `id` from `GET /rejections`."),
  "after.rejections": query({ ...string, pattern: "^\\d{1,14}$" }, "The `next` of the previous page."),

  token: inPath({ ...string, pattern: "^\\w[\\w.@-]{0,63}$", examples: ["shop"] }, "The token's name, not its secret."),
  "db.tokens": query(databaseName, "Only the tokens that are bound to this database."),
  "after.tokens": query(string, "The `next` of the previous page."),

  name: inPath({ ...databaseName, examples: ["acme"] }, "The database's name."),
  from: query(databaseName, "Copies this named database."),
  "at.past": query({ type: "string" }, "Copies `from` as it was at this time or TXID, from the continuous backup."),
  prefix: query(prefix, "Only names that begin with this text."),
  after: query(prefix, "The `next` of the previous page."),
  limit: query(upTo(10_000), "The length of a page; 1,000 by default."),

  at: query(time, "Only the newest sample at or before this time. It excludes `since`."),
  "since.samples": query(time, "Only the samples after this time."),

  "id.activity": inPath({ ...string, minLength: 1 }, "An `id` from `GET /activity`."),
  "db.workload": query(databaseName, "Only this named database. If omitted, all databases."),
  sort: query(choice(...statementSorts), "The field whose largest values come first; `total_ms` by default."),
  by: query(choice("db"), "Sums the statements of each database."),
  "limit.optimize": query(
    { ...upTo(2 ** 31 - 1), minimum: 0 },
    "About this many rows of each index are read; 1,000 by default, and all of them with 0.",
  ),
  "limit.statements": query(upTo(10_000), "The number of rows; 100 by default."),

  nonvoters: flag("Includes read replicas."),
  guests: flag("Lists the connected guests of each member. Implies `nonvoters`."),
  ver: query(choice("1", "2"), "`2` returns a list in `nodes` instead of an object by ID."),
  sync: flag("Waits until this node has caught up with the leader's commits."),
  key: query(string, "Returns only this part. `/status` takes a dotted path, such as `store.leader`."),
  profile: inPath(choice("profile", "cmdline", "symbol"), "`profile` is a CPU profile. An empty name lists all."),
  seconds: query({ ...number, exclusiveMinimum: 0, maximum: 300 }, "Duration of a CPU profile; 30 by default."),
  path: inPath(string, "The rest of the path."),
} as const;

export type ParameterKey = keyof typeof parameters;
