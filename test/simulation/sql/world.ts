import { type Simulation, Violation } from "../harness/simulation.ts";
import { type Answer, differingPart, type Expected, hasFailed, shownBeside } from "./answer.ts";
import { Cluster } from "./cluster.ts";
import { maskFor } from "./differences.ts";
import type { LibsqlStream } from "./libsql-stream.ts";
import { PlainConnection, putFile } from "./plain-sqlite.ts";
import { defaultDatabase, type Feature, namedDatabases } from "./step.ts";

/** quolite's backup of a database, with plain SQLite's files of all databases at that time. */
interface Backup {
  readonly bytes: Uint8Array;
  readonly plainFiles: ReadonlyMap<string, Uint8Array>;
}

/** Returns the URL of a route in a database. */
export function urlOf(route: string, database: string, ...parameters: readonly (string | false)[]): string {
  const all = [...parameters, database !== defaultDatabase && `db=${database}`].filter(Boolean);
  return all.length === 0 ? route : `${route}?${all.join("&")}`;
}

/** Both sides of a comparison, and what clients keep from one step to the next. The maps' keys are databases. */
export class World {
  readonly sim: Simulation;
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
  /** The secrets of tokens, by name. */
  readonly tokens = new Map<string, string>();
  /** Number of statements whose outcomes were compared. */
  statementCount = 0;

  constructor(sim: Simulation, features: readonly Feature[]) {
    this.sim = sim;
    this.features = features;
    this.cluster = new Cluster(sim, features);
    this.databases = [defaultDatabase, ...(this.has("named databases") ? namedDatabases : [])];
  }

  has(feature: Feature): boolean {
    return this.features.includes(feature);
  }

  /** Opens plain SQLite's database with the settings that quolite gives to clients of this protocol. */
  plain(database: string, protocol: "rqlite" | "libSQL"): PlainConnection {
    return new PlainConnection(database, protocol === "libSQL" || this.has("foreign keys"));
  }

  /** Replaces plain SQLite's database, as a load or a copy has replaced quolite's. */
  replace(database: string, file: Uint8Array | undefined): void {
    putFile(database, file);
    this.replaced.add(database);
  }

  compare(ours: readonly Answer[], expected: readonly Expected[], subject = "quolite"): void {
    for (const [at, { sql, ...plain }] of expected.entries()) {
      const answer = ours[at] ?? { error: "no answer" };
      const masked = maskFor(sql, answer, this.features);
      const part = differingPart(masked(answer), masked(plain));
      this.statementCount++;
      this.sim.coverage.hit(hasFailed(plain) ? "statement failed" : "statement succeeded");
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

  close(): void {
    this.abandonStreams();
    this.cluster.close();
  }
}
