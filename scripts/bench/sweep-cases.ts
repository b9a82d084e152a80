/** The sweep's cases. Each changes one thing about the plain read or write, or about the baseline that it names. */
import { randomUUID } from "node:crypto";
import { SignJWT } from "jose";
import { adminSecret } from "../../test/support/fixed-key.ts";
import {
  administer,
  basic,
  type Call,
  type HeaderValues,
  plainClients,
  type Site,
  type Workload,
} from "./sweep-load.ts";
import { ownIssuer, password, perms, plainRows, provider, type Setup, setups, tenants } from "./sweep-sites.ts";

export interface Case {
  readonly name: string;
  readonly setup: Setup;
  readonly workload: (site: Site) => Workload | Promise<Workload>;
  /** Runs on the plain node, or on the leader if the workload goes to a follower. */
  readonly baseline: Workload;
  readonly isInRqlite: boolean;
}

/** A workload that cases start from. */
interface Base extends Workload {
  readonly name: string;
}

type Change = (base: Workload, site: Site) => Workload | Promise<Workload>;
type Statement = readonly [sql: string, ...values: (string | number)[]];

const note = "x".repeat(100);
const keyOf = (serial: number, rows = plainRows - 100): number => 1 + ((serial * 7919) % rows);
const times = <T>(length: number, make: (place: number) => T): T[] => Array.from({ length }, (_, place) => make(place));

/** The statement must return the item with this key. */
const reading = (statement: (key: number) => Statement, rows?: number): Workload => ({
  addedRows: 0,
  run: (send, serial) =>
    send({ path: "/db/query", body: [statement(keyOf(serial, rows))], expected: `item${keyOf(serial, rows)}x` }),
});
const writing = (statement: (serial: number) => Statement, addedRows = 1): Workload => ({
  addedRows,
  run: (send, serial) =>
    send({
      path: "/db/execute",
      body: times(addedRows, (place) => statement(serial * addedRows + place)),
      expected: "rows_affected",
    }),
});

const select = (key: number): Statement => ["SELECT * FROM items WHERE id = ?", key];
const selectLiteral = (key: number): Statement => [`SELECT * FROM items WHERE id = ${key}`];
const selectRows = (count: number): Workload =>
  reading((key) => [`SELECT * FROM items WHERE id >= ? LIMIT ${count}`, key]);
const insertInto = "INSERT INTO events(n, note) VALUES";
const insert = (serial: number, text = note): Statement => [`${insertInto}(?, ?)`, serial, text];
const insertLiteral = (serial: number): Statement => [`${insertInto}(${serial}, '${note}')`];
const documentOf = (id: number): string => JSON.stringify({ id, tags: ["a", "b"], owner: { name: "fiona", note } });

const editing =
  (edit: (call: Call, serial: number) => Partial<Call>, traits: Partial<Workload> = {}) =>
  (base: Workload): Workload => ({
    ...base,
    ...traits,
    run: (send, serial) => base.run((call) => send({ ...call, ...edit(call, serial) }), serial),
  });
const withQuery = (query: string): ((base: Workload) => Workload) =>
  editing(({ path }) => ({ path: `${path}?${query}` }));
const queued = (query: string): ((base: Workload) => Workload) =>
  editing(({ path }) => ({ path: `${path}?${query}`, expected: "sequence_number" }), { isQueued: true });
const inDatabases = (databases: readonly string[], query = ""): Change =>
  editing(({ path }, serial) => ({ path: `${path}?db=${databases[serial % databases.length]}${query}` }), {
    databases,
  });
const atFollower = (base: Workload): Workload => ({ ...base, isAtFollower: true });
const same: Change = (base) => base;

const read: Base = { name: "read", ...reading(select) };
const write: Base = { name: "write", ...writing(insert) };
const page: Base = { name: "100 rows", ...selectRows(100) };
const batch: Base = { name: "100 inserts", ...withQuery("transaction")(writing(insert, 100)) };
const both = [read, write];

/** Makes the requests take turns among `count` credentials. */
const signedIn =
  (create: (site: Site) => HeaderValues | Promise<HeaderValues>, count = 1): Change =>
  async (base, site) => {
    const all: HeaderValues[] = [];
    while (all.length < count)
      all.push(...(await Promise.all(times(Math.min(50, count - all.length), () => create(site)))));
    const workload = editing((_, serial) => ({ headers: all[serial % count] ?? {} }))(base);
    return { ...workload, warmUpRuns: count };
  };
const bearer = (secret: string): HeaderValues => ({ Authorization: `Bearer ${secret}` });
const asAdmin = editing(() => ({ headers: bearer(adminSecret) }));
const ownJwt = (): HeaderValues => ({ Authorization: ownIssuer.header({ aud: provider.aud, jti: randomUUID() }) });

async function token(site: Site, fields: object = {}): Promise<HeaderValues> {
  const { body } = await administer(site, { path: `/tokens/${randomUUID()}`, body: { perms, ...fields } });
  return bearer(JSON.parse(body.toString()).secret);
}

async function providerJwt(site: Site): Promise<HeaderValues> {
  const { iss, aud, privateKey } = provider;
  const sub = randomUUID();
  await token(site, { subject: sub });
  return bearer(
    await new SignJWT({ iss, aud, sub }).setProtectedHeader({ alg: "RS256" }).setExpirationTime("1h").sign(privateKey),
  );
}

async function cookie(site: Site): Promise<HeaderValues> {
  const origin = { Origin: site.cluster.node(1).url };
  const { headers } = await administer(site, {
    path: "/console/session",
    body: { token: adminSecret },
    headers: origin,
  });
  return { ...origin, Cookie: headers["set-cookie"]?.split(";")[0] ?? "" };
}

const inTransaction =
  (mode: string): Change =>
  (base) => ({
    ...base,
    async run(send, serial) {
      const { tx } = JSON.parse((await send({ path: `/db/transaction?mode=${mode}`, body: "" })).body.toString());
      await withQuery(`tx=${tx}&seq=1`)(base).run(send, serial);
      await send({ path: `/db/transaction/commit?tx=${tx}&seq=2`, body: "" });
    },
  });

function overHrana(statement: (serial: number) => Statement, query = ""): Change {
  return editing(({ expected = "" }, serial) => {
    const [sql, ...values] = statement(serial);
    const args = values.map((value) => ({
      type: typeof value === "number" ? "integer" : "text",
      value: String(value),
    }));
    const requests = [{ type: "execute", stmt: { sql, args } }, { type: "close" }];
    return {
      path: `/v2/pipeline${query}`,
      body: { requests },
      expected: expected.replace("rows_affected", '"affected_row_count":1'),
    };
  });
}

type Plan = readonly [bases: readonly Base[], name: string, change: Change, setup?: Setup];

const parameters = (bases: readonly Base[], ...queries: readonly string[]): readonly Plan[] =>
  queries.map((query) => [bases, `\`${query}\``, withQuery(query)]);
const levels = ["none", "weak", "auto", "linearizable", "strong", "none&freshness=1m&freshness_strict"].map(
  (level) => `level=${level}`,
);
const search = "SELECT name FROM search WHERE search MATCH ?";

const withRqlite: readonly Plan[] = [
  [[...both, page, batch], "plain", same],
  ...parameters(both, "transaction", "timings", "raft_index", "redirect", "db_timeout=30s", "timeout=10s", "retries=3"),
  ...parameters([...both, page], "associative", "pretty"),
  ...parameters([read, page], "blob_array", "qualify_columns"),
  ...parameters([read], ...levels, "level=linearizable&linearizable_timeout=5s"),
  ...parameters([write], "noparse&norwrandom&norwtime"),
  ...["queue", "queue&wait", "queue&noleader"].map((query): Plan => [[write], `\`${query}\``, queued(query)]),
  [both, "`/db/request`", editing(() => ({ path: "/db/request" }))],
  [
    [read],
    "`GET` with `q`",
    editing(({ path }, serial) => ({
      path: `${path}?q=${encodeURIComponent(selectLiteral(keyOf(serial))[0])}`,
      body: undefined,
    })),
  ],
  [both, "ten times the clients", (base) => ({ ...base, clients: 10 * plainClients })],
  [[read], "ten times the rows", () => selectRows(10)],
  [[write], "ten times the bytes", () => writing((serial) => insert(serial, note.repeat(10)))],
  [[read], "ten times the table", () => reading(select, 10 * plainRows), setups.large],
  [[write], "ten times the database", same, setups.large],
  [[read], "literals", () => reading(selectLiteral)],
  [[write], "literals", () => writing(insertLiteral)],
  [[batch], "literals", () => withQuery("transaction")(writing(insertLiteral, 100))],
  [
    [write],
    "JSON",
    () => writing((serial) => [`${insertInto}(?, json_set(?, '$.seen', 1))`, serial, documentOf(serial)]),
  ],
  [[read], "FTS5 search", () => reading((key) => [search, `item${key}x`]), setups.search],
  [
    [read],
    "FTS5 search that ranks 100 matches",
    () => reading((key) => [`${search} ORDER BY rank LIMIT 10`, `item${key}x OR colour${key % 97}`]),
    setups.search,
  ],
  [both, "2,000 tables", same, setups.tables],
  [both, "a password", signedIn(() => basic("app", password)), setups.users],
  [both, "a client certificate", same, setups.tls],
  [[write], "three nodes", same, setups.cluster],
  [[read], "three nodes with `level=weak`", withQuery("level=weak"), setups.cluster],
  [[write], "a follower", atFollower, setups.cluster],
  ...levels.map(
    (level): Plan => [
      [read],
      `a follower with \`${level}\``,
      (base) => atFollower(withQuery(level)(base)),
      setups.cluster,
    ],
  ),
  [[write, read], "`-cdc-config`", same, setups.webhook],
  [both, "`-auto-backup` every second", same, setups.autoBackup],
];

const withoutRqlite: readonly Plan[] = [
  // rqlite's default level promises less.
  [[read], "three nodes", same, setups.cluster],
  [[read], "a follower", atFollower, setups.cluster],
  ...parameters([read, page], "exact", "rows_max=1000", "value_max=50", "fmt=csv", "fmt=ndjson"),
  ...parameters([page], "fmt=csv&lossless", "fmt=csv&bom&separator=semicolon&decimal=comma"),
  [[read], "libSQL's protocol", overHrana((serial) => select(keyOf(serial)))],
  [
    [read],
    "libSQL's protocol with `read_level=weak`",
    overHrana((serial) => select(keyOf(serial)), "?read_level=weak"),
  ],
  [[write], "libSQL's protocol", overHrana(insert)],
  [[read], "an interactive transaction", inTransaction("readonly"), setups.spare],
  [[write], "an interactive transaction", inTransaction("immediate"), setups.spare],
  [[write], "`Idempotency-Key`", editing(() => ({ headers: { "Idempotency-Key": randomUUID() } })), setups.spare],
  [both, "a bcrypt password", signedIn(() => basic("hashed", password)), setups.secured],
  [both, "the administrator's token", asAdmin, setups.secured],
  [both, "a token", signedIn(token), setups.secured],
  [
    both,
    "a token with table rules",
    signedIn((site) => token(site, { tables: { items: ["read"], events: ["insert"] } })),
    setups.secured,
  ],
  [both, "a JSON Web Token", signedIn(ownJwt), setups.secured],
  [both, "a provider's token", signedIn(providerJwt), setups.secured],
  [both, "a browser's cookie", signedIn(cookie), setups.secured],
  [[write], "`queue` with 50 tokens", (base, site) => signedIn(token, 50)(queued("queue")(base), site), setups.secured],
  [[read], "5,000 tokens", signedIn(token, 5000), setups.secured],
  [[read], "2,000 JSON Web Tokens", signedIn(ownJwt, 2000), setups.secured],
  [
    both,
    "a tenant's token",
    (base, site) =>
      signedIn(() => token(site, { db: tenants[0] }))({ ...base, databases: setups.securedTenants.databases }, site),
    setups.securedTenants,
  ],
  [
    both.map((base) => ({ ...base, ...asAdmin(base) })),
    "a follower with a cluster key",
    atFollower,
    setups.securedCluster,
  ],
  [both, "a tenant", inDatabases(tenants.slice(0, 1)), setups.tenants],
  [both, "a tenant with `lift_timeout`", inDatabases(tenants.slice(0, 1), "&lift_timeout"), setups.tenants],
  [both, "ten tenants", inDatabases(tenants), setups.tenants],
  [[...both, batch], "a change stream", same, setups.changes],
  [both, "a live query", same, setups.liveQuery],
  [both, "`-replicate`", same, setups.replicate],
];

const casesOf = (plans: readonly Plan[], isInRqlite: boolean): readonly Case[] =>
  plans.flatMap(([bases, name, change, setup = setups.plain]) =>
    bases.map(
      (baseline): Case => ({
        name: `${baseline.name}: ${name}`,
        setup,
        workload: (site) => change(baseline, site),
        baseline,
        isInRqlite,
      }),
    ),
  );

export const cases: readonly Case[] = [...casesOf(withRqlite, true), ...casesOf(withoutRqlite, false)];
