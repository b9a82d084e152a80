import type { Operation, OperationResult } from "./history.ts";

/** Statements of one request and its path. */
export interface Request {
  readonly endpoint: "execute" | "query" | "request";
  /** Query string. */
  readonly query: string;
  readonly statements: readonly (readonly [sql: string, ...parameters: (string | number)[]])[];
}

/** A statement's result. */
export interface StatementResult {
  readonly error?: string;
  readonly rows_affected?: number;
  readonly values?: readonly (readonly (string | number | null)[])[];
}

export const accounts = 5;
export const initialBalance = 100;

/** The statements at the start of a run. */
export const setup: readonly string[] = [
  "CREATE TABLE reg(k TEXT PRIMARY KEY, v INTEGER NOT NULL, n INTEGER NOT NULL, pad TEXT) WITHOUT ROWID",
  "CREATE TABLE mark(period INTEGER NOT NULL, number INTEGER NOT NULL UNIQUE, pad TEXT)",
  "CREATE INDEX mark_by_period ON mark(period)",
  "CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER NOT NULL CHECK(balance >= 0))",
  `INSERT INTO account VALUES ${Array.from({ length: accounts }, (_, id) => `(${id}, ${initialBalance})`).join(", ")}`,
  "CREATE TABLE transfer(number INTEGER PRIMARY KEY, source INTEGER, target INTEGER, amount INTEGER)",
  "CREATE TABLE ticket(period INTEGER, number INTEGER, pad TEXT)",
  "CREATE TRIGGER ticket_mark AFTER INSERT ON ticket BEGIN INSERT INTO mark VALUES(new.period, new.number, new.pad); END",
  "CREATE TABLE list(k TEXT PRIMARY KEY, items TEXT NOT NULL)",
];

/** Queries whose result is 0 in every snapshot. */
export const audits: readonly string[] = [
  `SELECT sum(balance) - ${accounts * initialBalance} FROM account`,
  "SELECT count(*) FROM account WHERE balance < 0",
  `SELECT count(*) FROM account WHERE balance <> ${initialBalance}
     + (SELECT coalesce(sum(amount), 0) FROM transfer WHERE target = account.id)
     - (SELECT coalesce(sum(amount), 0) FROM transfer WHERE source = account.id)`,
  "SELECT count(*) FROM transfer WHERE number NOT IN (SELECT number FROM mark)",
  "SELECT (SELECT count(*) FROM mark NOT INDEXED) - (SELECT count(*) FROM mark INDEXED BY mark_by_period WHERE period >= 0)",
];

/** First item of every list. It tells the check which database the list belongs to. */
const listStart = "db";

const pad = (number: number): string => "x".repeat((number * 37) % 400);

/** Returns the statements of an operation. */
export function requestOf(op: Operation): Request {
  switch (op.kind) {
    case "write": {
      const upsert =
        "INSERT INTO reg VALUES(?, ?, 1, ?) ON CONFLICT(k) DO UPDATE SET v = excluded.v, n = n + 1, pad = excluded.pad";
      return { endpoint: "execute", query: "", statements: [[upsert, op.key, op.value, pad(op.value)]] };
    }
    case "read":
      return read(op.level, ["SELECT v, n FROM reg WHERE k = ?", op.key]);
    case "swap": {
      const update = "UPDATE reg SET v = ?, n = n + 1 WHERE k = ? AND v = ?";
      return { endpoint: "execute", query: "", statements: [[update, op.value, op.key, op.old]] };
    }
    case "insert":
      return { endpoint: "execute", query: "", statements: [insertMark(op.period, op.number)] };
    case "scan":
      // The order of the writes.
      return read(op.level, ["SELECT number FROM mark NOT INDEXED WHERE period = ? ORDER BY rowid", op.period]);
    case "transfer":
      return {
        endpoint: "execute",
        query: "transaction",
        statements: [
          insertMark(op.period, op.number),
          ["INSERT INTO transfer VALUES(?, ?, ?, ?)", op.number, op.source, op.target, op.amount],
          ["UPDATE account SET balance = balance + ? WHERE id = ?", op.amount, op.target],
          ["UPDATE account SET balance = balance - ? WHERE id = ?", op.amount, op.source],
        ],
      };
    case "balances":
      return read(op.level, ["SELECT balance FROM account ORDER BY id"]);
    case "append":
      return {
        endpoint: "request",
        query: "transaction",
        statements: op.steps.map(({ list, item }) =>
          item === null
            ? ["SELECT items FROM list WHERE k = ?", list]
            : [
                "INSERT INTO list VALUES(?, ?) ON CONFLICT(k) DO UPDATE SET items = items || ' ' || ? RETURNING items",
                list,
                `${listStart} ${item}`,
                item,
              ],
        ),
      };
    case "lists":
      return {
        endpoint: "query",
        query: `transaction&level=${op.level}`,
        statements: op.lists.map((list) => ["SELECT items FROM list WHERE k = ?", list]),
      };
  }
}

/**
 * Like `requestOf`, for the mode `parallel`. Scans take the IDs of marks for the order of commits, which reserved IDs do not follow,
 * so a transfer inserts a ticket with a reserved ID, and a trigger adds the mark.
 */
export function parallelRequestOf(op: Operation): Request {
  const request = requestOf(op);
  if (op.kind !== "transfer") return request;
  const ticket = ["INSERT INTO ticket VALUES(?, ?, ?)", op.period, op.number, pad(op.number)] as const;
  return { ...request, statements: [...request.statements.slice(1), ticket] };
}

const insertMark = (period: number, number: number) =>
  ["INSERT INTO mark VALUES(?, ?, ?)", period, number, pad(number)] as const;

const read = (level: string, statement: Request["statements"][number]): Request => ({
  endpoint: "query",
  query: `level=${level}`,
  statements: [statement],
});

/** Reads the results of the statements. Returns a text if they are impossible. */
export function resultOf(op: Operation, results: readonly StatementResult[]): OperationResult | string {
  const failure = results.find(({ error }) => error !== undefined)?.error;
  if (op.kind === "transfer" && failure?.startsWith("CHECK constraint failed") === true) return { applied: false };
  if (failure !== undefined) return failure;
  const count = requestOf(op).statements.length;
  if (results.length !== count) return `${results.length} results of ${count} statements`;
  const rows = results.map(({ values }) => values ?? []);
  const numbers = (rows[0] ?? []).map(([value]) => Number(value));
  switch (op.kind) {
    case "write":
    case "insert":
      return results[0]?.rows_affected === 1 ? {} : "one row should have been affected";
    case "transfer":
      return results.every(({ rows_affected }) => rows_affected === 1) ? { applied: true } : "rows are missing";
    case "swap":
      return { applied: results[0]?.rows_affected === 1 };
    case "read": {
      const [value = 0, version = 0] = rows[0]?.[0] ?? [];
      return { value: Number(value), version: Number(version) };
    }
    case "scan":
      return { numbers };
    case "balances":
      return { balances: numbers };
    case "append":
    case "lists":
      return { lists: rows.map((lines) => String(lines[0]?.[0] ?? listStart).split(" ")) };
  }
}
