import { describe, expect, test } from "vitest";
import { Prng, present } from "../../../../src/core/base/mod.ts";
import { pgnoBits } from "../../../../src/core/sql/request/mod.ts";
import { DatabaseRows } from "../../../../src/core/storage/databases/mod.ts";
import type { FaultyFiles } from "../../../support/faulty-files.ts";
import { firstSeed } from "../../../support/tier.ts";
import { dir } from "../files/storage-fixture.ts";
import { databasePath, History, numbers, pageSize, type Salvaged, salvage, zero } from "./salvage-fixture.ts";

/** Each row has a value that no other row has. */
const filled = (table: string, mark: string, count: number): string =>
  `CREATE TABLE IF NOT EXISTS ${table}(v); INSERT INTO ${table}
    SELECT '<${mark}' || n || '>' || hex(sha512('${mark}' || n)) || hex(sha512(n || '${mark}')) FROM ${numbers(count)};`;
const marksIn = (rows: readonly unknown[]): string[] => rows.join().match(/<[a-z]+\d+>/g) ?? [];

const history = new History();
for (const name of ["steady", "grown", "shrunk", "template"]) {
  history.command({ type: "create", name });
  history.write(filled("bulk", `${name}bulk`, name === "shrunk" ? 200 : 50) + filled("notes", name, 50), name);
}
for (const name of ["larger", "smaller"]) {
  history.command({ type: "create", name, from: "template" });
  history.write(filled("notes", name, 5), name);
}
history.checkpoint();
const early = history.files.clone();
for (const name of ["grown", "larger"])
  history.write(filled("invoices", `${name}new`, 200) + filled("notes", `${name}more`, 30), name);
for (const name of ["shrunk", "smaller"])
  history.write(`DROP TABLE bulk; ${filled("notes", `${name}more`, 5)} VACUUM`, name);
history.checkpoint();
const names = ["steady", "grown", "shrunk", "template", "larger", "smaller"];

/** Returns for each row of a table, in the order of their IDs, its leaf and its overflow pages. */
function placesOf(table: string, name?: string): number[][] {
  const pages = history.rows(
    `SELECT path, pageno, pagetype, ncell FROM dbstat WHERE name = '${table}' ORDER BY path`,
    name,
  );
  const leaves = pages.filter(([, , type]) => type === "leaf");
  return leaves.flatMap(([path, pgno, , cells]) =>
    Array.from({ length: Number(cells) }, (_, cell) => {
      const overflow = pages.filter(([other]) => other?.startsWith(`${path}${cell.toString(16).padStart(3, "0")}+`));
      return [Number(pgno), ...overflow.map((page) => Number(page[1]))];
    }),
  );
}

const storedIds = history.rows("SELECT id FROM sqlite_pages ORDER BY id").flat();
const storedPlaces = placesOf("sqlite_pages");

/** Returns the pages of the file that hold one page of a named database. */
function blocksOf(name: string, pgno: number): readonly number[] {
  const [id, base] = history.rows(`SELECT id, base FROM sqlite_databases WHERE name = '${name}'`).flat();
  const layers = new DatabaseRows(history.connection).layersOf(Number(id), Number(base));
  const places = layers.map((layer) => storedPlaces[storedIds.indexOf(`${layer * 2 ** pgnoBits + pgno}`)]);
  return present(places.find(Boolean), "a layer has the page");
}

const allRows = names.flatMap((name) =>
  history
    .rows("SELECT name FROM sqlite_schema", name)
    .flat()
    .flatMap((table) => {
      const marks = marksIn(history.rows(`SELECT v FROM ${table} ORDER BY rowid`, name));
      return placesOf(`${table}`, name).map(([leaf = 0], at) => ({
        name,
        mark: marks[at],
        blocks: blocksOf(name, leaf),
      }));
    }),
);

const blockOf = (files: FaultyFiles, pgno: number): Buffer =>
  Buffer.from(files.part(databasePath, (pgno - 1) * pageSize, pageSize));

/** Undoes the last checkpoint's write of a page. */
function revert(files: FaultyFiles, pgno: number): void {
  const bytes = files.bytes(databasePath).fill(0, (pgno - 1) * pageSize, pgno * pageSize);
  bytes.set(blockOf(early, pgno), (pgno - 1) * pageSize);
  files.put(databasePath, bytes);
}

function damagedFiles(hasChecksums: boolean): FaultyFiles {
  const files = history.withoutOldEntries();
  if (!hasChecksums) files.put(`${dir}/db.sums`, early.bytes(`${dir}/db.sums`));
  return files;
}

const tablesOf = (content: Salvaged["content"], name: string) =>
  [...content].filter(([key]) => key.startsWith(`${name}/`));

/** Every row on an intact page is saved in its database, and the report names each database that differs. */
async function expectIntactRowsSaved(files: FaultyFiles): Promise<Salvaged> {
  const saved = await salvage(files.clone());
  const { content, findings } = saved;
  const nameless = [...content].filter(([key]) => key.startsWith("lost-and-found-"));
  const isIntact = (pgno: number): boolean => blockOf(files, pgno).equals(blockOf(history.files, pgno));
  for (const name of names) {
    const marks = new Set(marksIn([...tablesOf(content, name), ...nameless]));
    const lost = allRows.filter((row) => row.name === name && !marks.has(`${row.mark}`) && row.blocks.every(isIntact));
    expect(lost.map(({ mark }) => mark).join(), `intact rows of ${name}: ${findings.join("\n")}`).toBe("");
    const isNameLost =
      !content.has(`${name}/schema`) && findings.some((line) => line.includes("whole named databases"));
    if (!isNameLost && !findings.some((line) => line.includes(`database ${name}: `)))
      expect(tablesOf(content, name)).toEqual(tablesOf(history.latest, name));
  }
  return saved;
}

describe.each([
  { checksums: "intact", hasChecksums: true },
  { checksums: "outdated", hasChecksums: false },
])("salvage of named databases with $checksums checksums", ({ hasChecksums }) => {
  test.each(["grown", "shrunk", "larger", "smaller"])(
    "%s keeps its rows if its first page is outdated or lost",
    async (name) => {
      const outdated = damagedFiles(hasChecksums);
      const lost = damagedFiles(hasChecksums);
      for (const pgno of blocksOf(name, 1)) {
        revert(outdated, pgno);
        zero(lost, databasePath, (pgno - 1) * pageSize);
      }
      for (const files of [outdated, lost]) await expectIntactRowsSaved(files);
    },
  );

  test("an outdated root of the table of pages costs no row", async () => {
    const files = damagedFiles(hasChecksums);
    for (const pgno of [1, ...history.pages("sqlite_pages", "path = '/'")]) revert(files, pgno);
    await expectIntactRowsSaved(files);
  });

  test.each(Array.from({ length: 10 }, (_, nth) => firstSeed + nth))(
    "seed %i saves the intact rows, and names the databases that lack others",
    async (seed) => {
      const rng = new Prng(seed);
      const files = damagedFiles(hasChecksums);
      const pageCount = files.bytes(databasePath).length / pageSize;
      const firstPages = names.flatMap((name) => blocksOf(name, 1));
      for (let left = 1 + rng.below(30); left > 0; left--) {
        const pgno = rng.below(4) === 0 ? (firstPages[rng.below(firstPages.length)] ?? 1) : 1 + rng.below(pageCount);
        if (rng.below(3) === 0) zero(files, databasePath, (pgno - 1) * pageSize);
        else revert(files, pgno);
      }
      await expectIntactRowsSaved(files);
    },
  );
});

test("a database that the damage can't have reached is not named", async () => {
  const files = damagedFiles(true);
  for (const pgno of blocksOf("grown", 20)) zero(files, databasePath, (pgno - 1) * pageSize);
  const { findings } = await expectIntactRowsSaved(files);
  expect(findings).not.toEqual([]);
  expect(findings.filter((line) => line.includes(": database ") && !line.includes("database grown: "))).toEqual([]);
});
