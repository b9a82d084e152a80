import type { Rng } from "../../support/rng.ts";
import { Violation } from "../harness/simulation.ts";
import { type Answer, differingPart, type Expected, hasFailed, shownBeside } from "./answer.ts";
import type { Cluster } from "./cluster.ts";
import { maskFor } from "./differences.ts";
import type { LibsqlStream } from "./libsql-stream.ts";
import { PlainConnection, putFile, type Rules } from "./plain-sqlite.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { defaultDatabase, type Feature, namedDatabases } from "./step.ts";

/** quolite's backup of a database, with plain SQLite's files of all databases at that time. */
interface Backup {
  readonly bytes: Uint8Array;
  readonly plainFiles: ReadonlyMap<string, Uint8Array>;
  readonly withForeignKeys: ReadonlySet<string>;
}

/** Returns the URL of a route in a database. */
export function urlOf(route: string, database: string, ...parameters: readonly (string | false)[]): string {
  const all = [...parameters, database !== defaultDatabase && `db=${database}`].filter(Boolean);
  return all.length === 0 ? route : `${route}?${all.join("&")}`;
}

const rulesByProtocol = {
  rqlite: {},
  strict: { foreignKeys: true, names: true, childRows: true },
  libSQL: { foreignKeys: true, names: true },
  library: { foreignKeys: true, names: true, rowId: true },
  "/outbox": { foreignKeys: true, names: true, childRows: true, rowId: true },
} as const satisfies Record<string, Rules>;
export type Protocol = keyof typeof rulesByProtocol;

/** Both sides of a comparison, and what clients keep from one step to the next. The maps' keys are databases. */
export class World {
  readonly features: readonly Feature[];
  readonly cluster: Cluster;
  readonly databases: readonly string[];
  readonly streams = new Map<string, { readonly ours: LibsqlStream; readonly plain: PlainConnection }>();
  readonly backups = new Map<string, Backup>();
  /** The log index up to which a subscriber has replayed the changes. */
  readonly replayedIndexes = new Map<string, number>();
  /** The databases that were replaced since their subscriber has last looked. */
  readonly replaced = new Set<string>();
  /** What the live queries' client has received. */
  readonly watchers = new Map<string, Uint8Array[]>();
  /** The databases that have had a standalone `PRAGMA foreign_keys=ON` on rqlite's routes. */
  readonly withForeignKeys = new Set<string>();
  /** The secrets of tokens, by name. */
  readonly tokens = new Map<string, string>();
  /** Number of statements whose outcomes were compared. */
  statementCount = 0;

  constructor(cluster: Cluster, features: readonly Feature[]) {
    this.features = features;
    this.cluster = cluster;
    this.databases = [defaultDatabase, ...(this.has("named databases") ? namedDatabases : [])];
  }

  /** The cluster, for the steps that only a simulation can take. */
  get simulated(): SimulatedCluster {
    if (this.cluster instanceof SimulatedCluster) return this.cluster;
    throw new Error("this step needs the simulator");
  }

  /** Starts the nodes, and creates the databases on both sides. */
  async start(rng: Rng): Promise<void> {
    for (const node of this.cluster.nodes) await this.cluster.start(node);
    for (const database of this.databases) {
      putFile(database);
      if (database !== defaultDatabase) await this.cluster.fetch(rng, `/databases/${database}`);
    }
  }

  has(feature: Feature): boolean {
    return this.features.includes(feature);
  }

  /** Opens plain SQLite's database with the settings that quolite gives to clients of this protocol. */
  plain(database: string, protocol: Protocol): PlainConnection {
    const foreignKeys = this.withForeignKeys.has(database) || this.has("foreign keys");
    return new PlainConnection(database, { foreignKeys, ...rulesByProtocol[protocol] });
  }

  /** Replaces plain SQLite's database, as a load or a copy has replaced quolite's. */
  replace(database: string, file: Uint8Array | undefined): void {
    putFile(database, file);
    this.replaced.add(database);
  }

  /** A named database takes this setting along into its copies, and into a backup of all databases. */
  setForeignKeys(database: string, isOn: boolean): void {
    if (isOn) this.withForeignKeys.add(database);
    else this.withForeignKeys.delete(database);
  }

  compare(ours: readonly Answer[], expected: readonly Expected[], subject = "quolite"): void {
    for (const [at, { sql, ...plain }] of expected.entries()) {
      const answer = ours[at] ?? { error: "no answer" };
      const masked = maskFor(sql, answer, this.features);
      const part = differingPart(masked(answer), masked(plain));
      this.statementCount++;
      this.cluster.coverage.hit(hasFailed(plain) ? "statement failed" : "statement succeeded");
      if (part === null) continue;
      const sides = [`${subject}: ${shownBeside(answer, plain)}`, `plain SQLite: ${shownBeside(plain, answer)}`];
      throw new Violation(`${subject} agrees with plain SQLite (${part})`, [sql, ...sides].join("\n"));
    }
    if (ours.length > expected.length)
      throw new Violation("each statement has one answer", JSON.stringify(ours.slice(expected.length)));
  }

  /** Compares a request that reports only its first error. */
  compareOutcome({ error }: Answer, expected: readonly Expected[]): void {
    const sql = expected.map((one) => one.sql).join("; ");
    this.compare([{ error }], [expected.find(hasFailed) ?? { sql }]);
    this.statementCount += expected.length - 1;
  }

  /** Drops the streams without telling the nodes. */
  abandonStreams(databases = this.databases): void {
    for (const database of databases) {
      this.streams.get(database)?.plain[Symbol.dispose]();
      this.streams.delete(database);
    }
  }
}
