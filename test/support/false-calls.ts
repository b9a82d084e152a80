/** Generates calls that no honest guest would make, but that are mostly well-formed enough to get past the decoders. */
import type { CallName, HeadValue } from "../../src/core/peers/wire/mod.ts";
import { joinBatch } from "../../src/core/sql/request/mod.ts";
import type { Rng } from "./rng.ts";

/** What a guest knows about its hub. */
export interface HubFacts {
  readonly term: number;
  readonly index: number;
  /** The latest one that the hub has sent. */
  readonly baton: string;
}

export interface FalseCall {
  readonly name: CallName;
  readonly args: HeadValue;
  readonly body?: Uint8Array;
}

export const oddNumber = (rng: Rng): number =>
  rng.pick([0, 0.001, -1, 5_000, 30_000, 2 ** 31, 2 ** 53 - 1, -(2 ** 50), 7 - 2 ** 50, 1e308, -1e308]);

export const oddNatural = (rng: Rng, near: number): number =>
  rng.pick([near, near, near + 1, rng.below(near + 1), 0, 1, 2 ** 31, 2 ** 32 + 1, 2 ** 53 - 1]);

/** Replaces, drops or adds one field. */
export function damaged(rng: Rng, head: HeadValue): HeadValue {
  if (!Array.isArray(head) || rng.chance(0.1))
    return rng.pick([null, true, "", "__proto__", [], Number.NaN, -1n, 2n ** 63n, new Uint8Array(20), oddNumber(rng)]);
  const at = rng.below(head.length + 1);
  return rng.chance(0.1) ? head.toSpliced(at, 1) : head.toSpliced(at, 1, damaged(rng, head[at] ?? null));
}

/** No liar may change the table `guarded`. */
const sqlOf = (rng: Rng): string =>
  rng.pick([
    "SELECT 1",
    "SELECT zeroblob(100000)",
    "INSERT INTO scratch VALUES (1) RETURNING a",
    "INSERT INTO guarded VALUES (1)",
    "SELECT 1; INSERT INTO guarded VALUES (1)",
    "WITH a AS (SELECT 1) INSERT INTO guarded SELECT * FROM a",
    "DROP TABLE guarded",
    "DELETE FROM sqlite_tokens",
    rng.pick(["BEGIN", "COMMIT", "CREATE TEMP TABLE x (a)", "PRAGMA foreign_keys=OFF", "ATTACH 'shop' AS s", "\0", ""]),
  ]);

const formats = ["json", "text", "batch", "pipeline", "cursor", "single", "transaction", "databases"] as const;
type Format = (typeof formats)[number];

function bodyOf(rng: Rng, format: Format, facts: HubFacts): Uint8Array {
  const json = (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value));
  const stmt = { sql: sqlOf(rng) };
  const baton = rng.pick([facts.baton, facts.baton, "x", "1.z.0.0", `1.${"a".repeat(32)}.1.${oddNumber(rng)}`]);
  const stream = { baton: rng.pick([null, null, baton]) };
  switch (format) {
    case "json":
      return json([stmt.sql, sqlOf(rng)]);
    case "text":
      return Buffer.from(stmt.sql);
    case "batch":
      return joinBatch(
        Array.from({ length: rng.below(4) }, () => bodyOf(rng, rng.pick(["json", "json", "text"]), facts)),
      );
    case "pipeline":
      return json({
        ...stream,
        requests: [
          rng.pick([
            { type: "execute", stmt },
            { type: "sequence", ...stmt },
          ]),
        ],
      });
    case "cursor":
      return json({ ...stream, batch: { steps: [{ stmt }] } });
    case "single":
      return json({ stmt });
    case "transaction":
      return Buffer.from(`${baton} text\n${stmt.sql}`);
    case "databases":
      return json({ type: "drop", name: "shop" });
  }
}

function statements(rng: Rng, facts: HubFacts, format: Format, ...prefix: HeadValue[]): Omit<FalseCall, "name"> {
  const flag = (): boolean => rng.chance(0.5);
  const term = rng.chance(0.9) ? facts.term : oddNatural(rng, facts.term);
  const args = [
    ...prefix,
    rng.chance(0.05) ? "load" : rng.pick(["execute", "query", "request"]),
    format,
    ...[oddNumber(rng), oddNumber(rng), rng.pick(["none", "weak", "strong", "auto", "linearizable"])],
    ...[oddNumber(rng), flag(), oddNumber(rng), ...Array.from({ length: 7 }, flag), oddNumber(rng)],
    rng.chance(0.6) ? null : [rng.within(1, 200), oddNatural(rng, facts.index), term, flag()],
    ...(rng.chance(0.75) ? [] : [rng.pick(["shop", "shop", "missing"]), flag()]),
  ];
  const body = bodyOf(rng, rng.chance(0.9) ? format : rng.pick(formats), facts);
  return { args, body: rng.chance(0.9) ? body : body.subarray(0, rng.below(body.length + 1)) };
}

function keyed(rng: Rng, facts: HubFacts, ...prefix: HeadValue[]): Omit<FalseCall, "name"> {
  const automatic = `0:quolite-at-${rng.pick(["0", "1", "f"]).repeat(rng.pick([32, 54]))}${rng.pick(["", "1", "0\n7"])}`;
  const key = rng.pick(["", `0:${rng.below(50)}`, `0:${rng.below(50)}`, "99:a", automatic, automatic]);
  const seq = rng.pick([null, oddNatural(rng, 5), Date.UTC(2026, 0, 1, 0, 1) * 1000 + rng.below(1000)]);
  return statements(rng, facts, rng.pick(["json", "text", "pipeline", "cursor", "single"]), ...prefix, key, seq);
}

const fileSecretOf = (rng: Rng): string => `${rng.below(3)}`.repeat(32);

const deliveryOf = (rng: Rng): readonly HeadValue[] => [
  ...[fileSecretOf(rng), oddNatural(rng, 3), rng.chance(0.5), rng.pick(["json", "json", "single"]), rng.chance(0.1)],
  ...rng.pick([["default"], ["default"], ["own", oddNumber(rng)], ["named", oddNumber(rng), "shop"]]),
];

function notedBatchOf(rng: Rng, facts: HubFacts): Uint8Array {
  const bodies = Array.from({ length: rng.below(4) }, () => bodyOf(rng, rng.pick(["json", "json", "text"]), facts));
  const notes = bodies.map(() => [
    ...[rng.pick(["1-0-00000000", "1-0-00000000", "a", "'"]), oddNumber(rng), rng.pick([null, "key", 7])],
    ...rng.pick([[], [fileSecretOf(rng), oddNatural(rng, 3), rng.pick([null, oddNumber(rng)])]]),
  ]);
  return joinBatch([Buffer.from(JSON.stringify(rng.chance(0.9) ? notes : {})), ...bodies]);
}

/** Returns a call of each name. */
export function falseCalls(rng: Rng, facts: HubFacts): readonly FalseCall[] {
  const index = (): number => oddNatural(rng, facts.index);
  const term = (): number => oddNatural(rng, facts.term);
  const of = (...args: HeadValue[]) => ({ args });
  const calls: Record<CallName, Omit<FalseCall, "name">> = {
    ...{ "node-meta": of(), abilities: of(), "disk-room": of(), "database-room": of(), clock: of(), erased: of() },
    ...{ "keep-capturing": of(), "use-databases": of(), load: of(), "node-state": of("http://liar") },
    heartbeat: of(`n${rng.within(1, 3)}`, null, facts.term + 1, index(), term(), index(), 1),
    workload: of("n1", "reset"),
    guests: of(),
    identity: of(rng.pick(["shop", "missing"])),
    lease: of(rng.pick(["prepare", "renew", "release", "await"]), index(), index(), ...rng.pick([[], ["missing"]])),
    "read-index": of(term()),
    statements: statements(rng, facts, rng.pick(["json", "text", "batch"])),
    pipeline: statements(rng, facts, rng.pick(["pipeline", "cursor", "single", "transaction"])),
    databases: statements(rng, facts, rng.pick(formats)),
    once: keyed(rng, facts),
    import: keyed(rng, facts, "digest", rng.pick(["", "{", "{}", "x".repeat(70_000)])),
    restricted: statements(rng, facts, "json", false),
    queued: statements(rng, facts, "batch"),
    outbox: statements(rng, facts, "batch", "0".repeat(32), "1".repeat(32), index(), false, "json"),
    "outbox-noted": statements(rng, facts, "batch", null, [], "0".repeat(32), "1".repeat(32), index(), false, "json"),
    "outbox-send": { args: deliveryOf(rng), body: bodyOf(rng, rng.chance(0.9) ? "batch" : "json", facts) },
    "outbox-deliver": { args: [rng.pick([null, index()]), ...deliveryOf(rng)], body: notedBatchOf(rng, facts) },
    rejection: of(rng.pick(["retry", "discard"]), "1-0-00000000", 1000),
    "outbox-counts": of(index(), index()),
    backup: of("binary", true, [], false),
    dump: of("sql-rowids", false, [], false),
    remove: of("n2"),
    promote: of("n2"),
    demote: of("n2"),
    "prepare-vote": of(1, index(), []),
    stepdown: of(null, false),
    join: of("liar", "liar:4002", true, null),
    notify: of("liar", "liar:4002", "1", null),
    "snapshot-describe": of(index(), term()),
    "snapshot-receipts": of(index(), term()),
    "snapshot-ask": of(index(), index(), new Uint8Array(8)),
    "image-ask": of(1n, "cluster.key", 1, new Uint8Array(0)),
    rows: of(index(), index(), index()),
    follow: of(
      rng.pick([null, null, "other"]),
      term(),
      index(),
      term(),
      1n,
      rng.pick(["ready", "busy", "contradicted"]),
    ),
  };
  return Object.entries(calls).map(([name, call]) => ({ name: name as CallName, ...call }));
}
