/** The table "a large table": loads with random keys on more data than the caches hold, with their latency and CPU time. */
import { setTimeout as pause } from "node:timers/promises";
import { execute } from "../../test/support/http-calls.ts";
import { bodyOf, type LoadRequest, randomMark } from "./load.ts";
import { checkAnswer, leaderUrl, memory, type Row, type Subject, turn } from "./rows.ts";

const rowsPerOwner = 20;
const fillRows = 100_000;
const restMs = 60_000;

/** The table is twice as long as that of the other rows. */
const recordCount = ({ tableRows }: Subject): number => 2 * tableRows;

/** Each row takes about 180 bytes. The rows of one owner are scattered over the whole table. */
export async function fillLargeTable(subject: Subject): Promise<void> {
  const [url, count] = [await leaderUrl(subject), recordCount(subject)];
  await execute(url, ["CREATE TABLE records(id INTEGER PRIMARY KEY, owner INTEGER, n INTEGER, name TEXT, note TEXT)"]);
  for (let first = 1; first <= count; first += fillRows)
    await execute(url, [
      `INSERT INTO records WITH RECURSIVE r(i) AS (SELECT ${first} UNION ALL SELECT i + 1 FROM r WHERE i < min(${first + fillRows - 1}, ${count}))
        SELECT i, i * 7919 % ${count} / ${rowsPerOwner}, i % 1000, printf('customer %d', i), printf('%.140c', char(97 + i % 26)) FROM r`,
    ]);
  await execute(url, [
    "CREATE INDEX by_owner ON records(owner)",
    "CREATE TABLE owners(id INTEGER PRIMARY KEY, email TEXT UNIQUE, plan TEXT)",
    "INSERT INTO owners SELECT DISTINCT owner, printf('user%d@example.com', owner), iif(owner % 4, 'free', 'paid') FROM records",
  ]);
}

interface CheckedRequest extends LoadRequest {
  /** A part of every correct answer. */
  readonly expected: string;
  /** True if its random numbers pick owners instead of records. */
  readonly isByOwner?: boolean;
}

const read = (expected: string, ...statement: readonly unknown[]): CheckedRequest => ({
  path: "/db/query?level=weak",
  body: bodyOf(statement),
  expected,
});
const readByOwner = (...statement: readonly unknown[]): CheckedRequest => ({
  ...read(`],[`, ...statement),
  isByOwner: true,
});
const firstRecord = `"values":[[1,`;
const point = read(firstRecord, "SELECT * FROM records WHERE id = ?", randomMark);
const literalPoint = read(firstRecord, `SELECT * FROM records WHERE id = ${randomMark}`);
const range = readByOwner("SELECT * FROM records WHERE owner = ? ORDER BY n", randomMark);
const update: CheckedRequest = {
  path: "/db/execute",
  body: bodyOf(["UPDATE records SET n = n + 1 WHERE id = ?", randomMark]),
  expected: `"rows_affected":1`,
};

const columns = ["id", "owner", "n", "name", "note"].map((column) => `"records"."${column}"`).join(", ");
const ormJoin = readByOwner(
  `select ${columns}, "owners"."plan" from "owners" inner join "records" on "records"."owner" = "owners"."id" where "owners"."email" = ? limit ?`,
  `user${randomMark}@example.com`,
  5,
);
const ormPage = readByOwner(
  `select ${columns} from "records" where "records"."owner" = ? order by "records"."id" desc limit ?`,
  randomMark,
  10,
);
const ormList = read(
  firstRecord,
  `select ${columns} from "records" where "records"."id" in (?, ?, ?, ?, ?)`,
  ...Array.from({ length: 5 }, () => randomMark),
);

type Mix = readonly (CheckedRequest & { readonly share: number })[];

function load(name: string, clients: number, main: CheckedRequest, mix: Mix = []): Row {
  const measure = async (subject: Subject): Promise<readonly number[]> => {
    const url = await leaderUrl(subject);
    const { server } = subject.cluster.node(1);
    for (const one of [main, ...mix]) await checkAnswer(url, one, one.expected);
    const beforeMs = server.usage().cpuMs;
    const ownersMax = Math.max(1, Math.floor(recordCount(subject) / rowsPerOwner) - 1);
    const sized = <T extends CheckedRequest>(one: T): T => ({
      ...one,
      randomMax: one.isByOwner ? ownersMax : recordCount(subject),
    });
    const sent = { ...sized(main), mix: mix.map(sized), clients, seconds: subject.turnSeconds };
    const { requests, seconds, p99Ms } = await turn(url, sent);
    return [requests / seconds, p99Ms, ((server.usage().cpuMs - beforeMs) * 1000) / requests];
  };
  const details = [
    { name: "– p99", unit: " ms" },
    { name: "– CPU time", unit: " µs" },
  ] as const;
  return { name, unit: "/s", details, measure };
}

const application: Mix = [
  { ...range, share: 0.3 },
  { ...update, share: 0.1 },
];

const afterRest = memory("resident memory a minute later", "residentBytes");

export const largeTableRows: readonly Row[] = [
  load("point reads, 64 clients", 64, point),
  load("point reads without parameters, 64 clients", 64, literalPoint),
  load("point reads with 5 % updates, 64 clients", 64, point, [{ ...update, share: 0.05 }]),
  load("point reads with 50 % updates, 64 clients", 64, point, [{ ...update, share: 0.5 }]),
  load(`${rowsPerOwner} rows by an index, ordered, 16 clients`, 16, range),
  load(
    "ORM queries, 16 clients",
    16,
    ormJoin,
    [ormPage, ormList].map((one) => ({ ...one, share: 1 / 3 })),
  ),
  load("an application, 16 clients", 16, point, application),
  load("an application, 1 client", 1, point, application),
  memory("peak resident memory", "peakResidentBytes"),
  { ...afterRest, prepare: () => pause(restMs) },
];
