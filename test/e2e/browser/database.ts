/** The database behind a page, as another client sees it. */
import { beforeEach } from "vitest";
import { sharedCluster } from "../../support/cluster-fixture.ts";
import { post } from "../../support/node-fixture.ts";

/** Runs statements, and returns the exact rows of the last one. Throws their errors. */
export async function rowsOf(url: string, ...statements: readonly string[]): Promise<readonly (readonly unknown[])[]> {
  const text = await post(url, "/db/request?exact&transaction", statements);
  const { results, error } = JSON.parse(text);
  if (error !== undefined || results.some((result: object) => "error" in result)) throw new Error(text);
  return results.at(-1).values ?? [];
}

/** Returns a query for the numbers from 1 to `count`, as the table `n(i)`. */
export const numbers = (count: number): string =>
  `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

export interface Database {
  /** Returns the address of the console, with a part after `#`. */
  readonly at: (hash?: string) => string;
  readonly sql: (...statements: readonly string[]) => Promise<readonly (readonly unknown[])[]>;
}

/** Starts a node for all tests of a file. Each test finds its database empty. */
export function sharedDatabase(): Database {
  const shared = sharedCluster(["bun"]);
  const sql: Database["sql"] = (...statements) => rowsOf(shared.cluster.node(1).url, ...statements);
  beforeEach(async () => {
    const drops =
      await sql(`SELECT printf('DROP %s "%w"', iif(type = 'view', 'VIEW', 'TABLE'), name) FROM pragma_table_list
      WHERE type != 'shadow' AND name NOT LIKE 'sqlite%'`);
    if (drops.length > 0) await sql(...drops.map(String));
  });
  return { at: (hash = "") => `${shared.cluster.node(1).url}/console/#${hash}`, sql };
}

/** A small database with a foreign key, of which one value has no row. */
export const music = [
  "CREATE TABLE artist (id INTEGER PRIMARY KEY, name TEXT NOT NULL)",
  `CREATE TABLE track (id INTEGER PRIMARY KEY, title TEXT NOT NULL, artist_id INTEGER REFERENCES artist, price REAL, released DATE)`,
  "INSERT INTO artist (name) VALUES ('Nina Simone'), ('Miles Davis'), ('Björk')",
  `INSERT INTO track (title, artist_id, price, released) VALUES ('Sinnerman', 1, 1.5, '1965-10-01'), ('So What', 2, 10.25, '1959-08-17'),
   ('Jóga', 3, 2, NULL), ('Lost', 99, NULL, '')`,
];
