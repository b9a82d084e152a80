import { describe, expect, test } from "vitest";
import { logIndex, Prng, present } from "../../../../src/core/base/mod.ts";
import { FileError } from "../../../../src/core/ports/mod.ts";
import type { FaultyFiles } from "../../../support/faulty-files.ts";
import { firstSeed } from "../../../support/tier.ts";
import { dir, firstTerm, mustDo, mustOpen, openStorage, putImage } from "../files/storage-fixture.ts";
import {
  databasePath,
  History,
  numbers,
  pageSize,
  putPatch,
  richHistory,
  type Salvaged,
  salvage,
  segmentsOf,
  zero,
} from "./salvage-fixture.ts";

const rich = richHistory();
const root = "path = '/'";

function losing(history: History, pgnos: readonly number[]): Promise<Salvaged> {
  const files = history.withoutOldEntries();
  expect(pgnos).not.toEqual([]);
  for (const pgno of pgnos) zero(files, databasePath, (pgno - 1) * pageSize);
  return salvage(files);
}

/** Whether a finding's ranges of row IDs cover a row. */
function covers(finding: string, row: string): boolean {
  const id = Number(JSON.parse(row)[0]);
  const ranges = /row IDs (.*) \(/.exec(finding)?.[1]?.split(", ") ?? ["from -Infinity"];
  return ranges.some((range) => {
    const [from = 0, to = from] = range
      .replace("up", "-Infinity")
      .replace(/from (.*)/, "$1 to Infinity")
      .split(" to ")
      .map(Number);
    return !(id < from || id > to);
  });
}

/** Every saved row belongs to the reported state, and every other row of that state is reported. */
function expectHonest(history: History, { index, findings, content }: Salvaged): void {
  const says = (text: string): boolean => findings.some((line) => line.includes(text));
  expect(says("pages with valid checksums are corrupt")).toBe(false);
  if (says("checksums can't confirm") || says("uncertain: the schema is damaged")) return;
  for (const [key, rows] of present(history.states[index ?? -1], "the state existed")) {
    const [table = "", name] = key.split("/").reverse();
    const where = name === undefined ? "" : `database ${name}: `;
    const isGone =
      name === undefined
        ? table === "sqlite_tokens" && says("the token app")
        : !content.has(`${name}/schema`) && says("whole named databases");
    const isExcused = says(`${where}the schema is damaged`) || says(`R-tree ${table}`) || isGone;
    if (isExcused || (table === "sqlite_sequence" && says(table))) continue;
    const saved = content.get(key) ?? [];
    expect(
      saved.filter((row) => !rows.includes(row)),
      `stale rows in ${key}`,
    ).toEqual([]);
    const source = { note: "note_content", search: "item" }[table] ?? table;
    const finding = findings.find((line) => line.startsWith(`missing: ${where}in the table ${source},`));
    const silent = rows.filter((row) => !saved.includes(row) && (finding === undefined || !covers(finding, row)));
    expect(silent, `unreported rows of ${key}: ${findings}`).toEqual([]);
  }
}

describe("salvage of damaged pages", () => {
  test.each(["item", "sqlite_autoindex_item_1", "near", "sqlite_pages"])(
    "the root of %s costs no row",
    async (name) => {
      const { content, findings } = await losing(rich, rich.pages(name, root));
      expect(findings).toEqual([]);
      expect(content).toEqual(rich.latest);
    },
  );

  test.each(["note_data", "note_config", "box_parent", "sqlite_databases"])(
    "%s is rebuilt from other tables",
    async (name) => {
      expect((await losing(rich, rich.pages(name, "true"))).content).toEqual(rich.latest);
    },
  );

  test("an interior page of a table without row IDs costs only the rows on it", async () => {
    const saved = await losing(rich, rich.pages("pair", root));
    expect(saved.content.get("pair")).toHaveLength(61 - rich.pages("pair", "pagetype = 'leaf'").length);
    expectHonest(rich, saved);
  });

  test("a table keeps its rows and a constraint that calls an extension's function", async () => {
    const history = new History();
    history.write(`CREATE TABLE t(id UNIQUE CHECK(abs(id))); INSERT INTO t VALUES(1); PRAGMA writable_schema=ON;
      UPDATE sqlite_schema SET sql = replace(sql, 'abs', 'is_valid'); PRAGMA writable_schema=OFF`);
    history.checkpoint();
    expect((await losing(history, history.pages("sqlite_autoindex_t_1", root))).content).toEqual(history.latest);
  });

  test("generated columns and indexes may call the functions of built-in packs", async () => {
    const history = new History();
    history.write(`CREATE TABLE t(id, hash AS (hex(sha1(id))) STORED); CREATE UNIQUE INDEX hashed ON t(md5(id));
      INSERT INTO t VALUES('a')`);
    history.checkpoint();
    const { content, findings } = await losing(history, history.pages("hashed", root));
    expect(content).toEqual(history.latest);
    expect(findings).toEqual([expect.stringMatching(/^rebuilt: .*md5, sha1/)]);
  });

  test.each([
    { prefix: "", table: "item", text: "25".padStart(200, "0") },
    { prefix: "", table: "big", text: "0".repeat(4000) },
    { prefix: "copy/", table: "t", text: "xxx35" },
  ])("one wrong bit in the table $table sets the rows of its page aside", async ({ prefix, table, text }) => {
    const files = rich.withoutOldEntries();
    const [leaf = 0] = rich.pages("item", "path = '/001/'");
    files.flip(databasePath, Buffer.from(files.bytes(databasePath)).indexOf(text, (leaf - 1) * pageSize), 1);
    const saved = await salvage(files);
    expectHonest(rich, saved);
    const found = saved.content.get(`${prefix}lost_and_found`) ?? [];
    expect(found[0]).toContain(`"checksum mismatch","${table}"`);
    expect(rich.latest.get(prefix + table)).toHaveLength(
      found.length + (saved.content.get(prefix + table)?.length ?? 0),
    );
  });

  test.each(["sqlite_tokens", "sqlite_pages"])("a wrong bit in the definition of %s costs nothing", async (name) => {
    const files = rich.withoutOldEntries();
    const start = `CREATE TABLE ${name}(`;
    files.flip(databasePath, Buffer.from(files.bytes(databasePath)).lastIndexOf(start) + start.length, 1);
    const { content } = await salvage(files);
    for (const table of ["sqlite_tokens", "shop/t"]) expect(content.get(table)).toEqual(rich.latest.get(table));
  });

  test("a damaged hash file doesn't condemn intact pages", async () => {
    const files = rich.withoutOldEntries();
    files.put(`${dir}/db.sums`, new Uint8Array(pageSize).fill(0xff));
    for (const pgno of rich.pages("audit", root)) zero(files, databasePath, (pgno - 1) * pageSize);
    const { content, findings } = await salvage(files);
    for (const table of ["item", "pair", "big", "copy/t"]) expect(content.get(table)).toEqual(rich.latest.get(table));
    expect(findings).toContainEqual(expect.stringContaining("checksums can't confirm"));
  });

  test("a leaf costs only its rows, and an overflow page only the end of its row", async () => {
    const pgnos = [...rich.pages("item", "path = '/001/'"), ...rich.pages("big", "pagetype = 'overflow' LIMIT 1")];
    const { findings, content } = await losing(rich, pgnos);
    expect(findings).toMatchInlineSnapshot(`
      [
        "missing: in the table item, any rows with row IDs 19 to 36 (82 saved)",
        "missing: in the table big, any rows with row IDs 1 (2 saved)",
        "rebuilt: the full-text index search, from the saved rows",
        "uncertain: rows set aside in the table lost_and_found as "truncated": 1",
      ]
    `);
    expect(content.get("lost_and_found")).toEqual([expect.stringMatching(/"truncated","big",.*"title"/)]);
  });

  test("orphans are set aside if the freelist is lost, because they may be deleted rows", async () => {
    const trunk = Buffer.from(rich.files.bytes(databasePath)).readUint32BE(32);
    const { content, findings } = await losing(rich, [trunk, ...rich.pages("item", root)]);
    expect(content.get("item")).toEqual([]);
    expect(content.get("lost_and_found")?.length).toBeGreaterThanOrEqual(100);
    expect(findings.at(-1)).toContain("possibly deleted");
  });

  test("a copy doesn't fall back on its base's version of a lost page", async () => {
    const pgno = Math.ceil(Buffer.from(rich.files.bytes(databasePath)).indexOf("xxx35") / pageSize);
    const saved = await losing(rich, [pgno]);
    expect(saved.findings).toContainEqual(expect.stringContaining("missing: database copy: in the table t"));
    expectHonest(rich, saved);
  });

  test("without any schema, rows are set aside and named databases are still found", async () => {
    const { content, findings } = await losing(rich, rich.pages("sqlite_schema", "true"));
    expect(findings).toContainEqual(expect.stringContaining("missing: any tokens"));
    expect(content.get("lost_and_found")?.length).toBeGreaterThan(300);
    expect(content.get("copy/t")).toEqual(rich.latest.get("copy/t"));
  });

  test("a schema of several pages survives page 1", async () => {
    const history = new History();
    for (const name of "abc")
      history.write(`CREATE TABLE ${name}(id /* ${"x".repeat(3000)} */); INSERT INTO ${name} VALUES(1)`);
    history.checkpoint();
    expect((await losing(history, [1])).content).toEqual(history.latest);
  });

  test("an unreadable sector counts as damage", async () => {
    const files = rich.withoutOldEntries();
    const [pgno = 0] = rich.pages("item", root);
    const open = files.open.bind(files);
    files.open = (path, mode) => {
      const handle = open(path, mode);
      const readAt = handle.readAt.bind(handle);
      handle.readAt = (into, position) => {
        if (path === databasePath && position === (pgno - 1) * pageSize) throw new FileError("EIO", "bad sector");
        return readAt(into, position);
      };
      return handle;
    };
    expect(await salvage(files)).toMatchObject({ damagedPages: 1, content: rich.latest });
  });
});

describe("salvage of damaged files", () => {
  const history = new History();
  history.write(`CREATE TABLE t(id, v); INSERT INTO t SELECT n, format('%0400d', n) FROM ${numbers(50)}`);
  history.checkpoint();
  const early = history.files.clone();
  history.write("DELETE FROM t WHERE id = 7");
  history.checkpoint();
  const bare = history.withoutOldEntries();
  for (const word of ["before", "hole", "after"]) history.write(`INSERT INTO t VALUES(99, '${word}')`);
  const [segment = ""] = segmentsOf(history.files);

  function reverted(from: FaultyFiles, ...names: string[]): FaultyFiles {
    const files = from.clone();
    for (const name of names) files.put(`${dir}/${name}`, early.bytes(`${dir}/${name}`));
    return files;
  }

  test("a hole in the log leaves the commit before it", async () => {
    const files = history.files.clone();
    files.flip(segment, Buffer.from(files.bytes(segment)).indexOf("hole"), 1);
    const findings = ["missing: all writes after entry 3; the log went on at least to entry 5"];
    expect(await salvage(files)).toMatchObject({ findings, content: history.states[3] });
  });

  test.each(["checkpoint", "hard-state", "truncation"])(
    "a corrupt %s costs no row, and the refusal names the command",
    async (name) => {
      const files = history.files.clone();
      files.put(`${dir}/${name}`, new Uint8Array(4 * pageSize).fill(7));
      expect(openStorage(files.clone(), 1 << 20)).toMatchObject({ error: expect.stringContaining("check -salvage") });
      expect((await salvage(files)).content).toEqual(history.latest);
    },
  );

  test("entries after the checkpoint survive their segment's header and the hash file", async () => {
    const files = history.files.clone();
    zero(files, segment, 0);
    files.remove(`${dir}/db.sums`);
    expect((await salvage(files)).content).toEqual(history.latest);
  });

  test("the lost writes of a checkpoint are replayed from the log, or else reported", async () => {
    expect(await salvage(reverted(history.files, "db.sqlite", "db.sums"))).toMatchObject({
      findings: [],
      content: history.latest,
    });
    expect((await salvage(reverted(bare, "db.sqlite"))).findings).toEqual([
      expect.stringContaining("row IDs up to 9"),
      expect.stringContaining('"checksum mismatch": 9'),
    ]);
    expect((await salvage(reverted(bare, "db.sqlite", "db.sums"))).findings).toEqual([
      expect.stringContaining("already deleted"),
    ]);
  });

  test("a load is saved from its image, and the state before it if the image is gone", async () => {
    const loaded = new History();
    loaded.write("CREATE TABLE old(id)");
    const bytes = early.bytes(databasePath);
    const pages = Array.from({ length: bytes.length / pageSize }, (_, at) =>
      bytes.slice(at * pageSize, (at + 1) * pageSize),
    );
    mustDo(loaded.storage.appendImage(firstTerm, putImage(loaded.files, "image-1.sqlite", pageSize, pages)));
    loaded.storage.flush();
    expect(await salvage(loaded.files.clone())).toMatchObject({ findings: [], content: history.states[1] });
    loaded.files.remove(`${dir}/image-1.sqlite`);
    expect(await salvage(loaded.files)).toMatchObject({
      findings: [expect.stringContaining("after entry 1")],
      content: loaded.latest,
    });
  });

  test("a snapshot is saved from its patch, and reported if the patch or its record is corrupt", async () => {
    const follower = early.clone();
    const storage = mustOpen(openStorage(follower, 1 << 20));
    const snapshot = { index: logIndex(500), term: firstTerm, membership: null, settings: null };
    storage.installSnapshot(snapshot, putPatch(follower, "image-1.patch", bare.bytes(databasePath)));
    expect(await salvage(follower.clone())).toMatchObject({ findings: [], content: history.states[2] });
    for (const name of ["image-1.patch", "snapshot"]) {
      const files = follower.clone();
      files.put(`${dir}/${name}`, new Uint8Array(4 * pageSize).fill(7));
      expect(await salvage(files)).toMatchObject({
        findings: [expect.stringContaining(`uncertain: there may have been later writes (the file ${name}`)],
        content: history.states[1],
      });
    }
  });

  test("a full disk leaves no file", async () => {
    const files = history.files.clone();
    files.roomBytes = files.usedBytes() + 2 * pageSize;
    await expect(salvage(files)).rejects.toMatchObject({ code: "ENOSPC" });
    expect(files.list("out")).toEqual([]);
  });
});

describe("salvage after random damage", () => {
  const history = richHistory();
  const early = history.files.clone();
  for (let round = 1; round <= 6; round++) {
    history.write(`UPDATE item SET price = ${round} WHERE id % 31 = ${round}; DELETE FROM pair WHERE v = ${9 * round}`);
    history.write(`DELETE FROM t WHERE id = ${7 * round}`, "shop");
    if (round === 3) history.checkpoint();
  }

  function damage(files: FaultyFiles, rng: Prng): void {
    const others = [...files.list(dir).map((name) => `${dir}/${name}`), ...segmentsOf(files), ...segmentsOf(files)];
    const path = rng.below(3) > 0 ? databasePath : (others[rng.below(others.length)] ?? "");
    const bytes = files.exists(path) ? files.bytes(path).slice() : new Uint8Array(0);
    if (bytes.length === 0) return;
    const at = rng.below(bytes.length);
    const start = at - (at % pageSize);
    const kind = rng.below(20);
    if (kind === 0) files.remove(path);
    else if (kind === 1) files.put(path, bytes.subarray(0, at));
    else if (kind < 6) files.flip(path, at, 1 << rng.below(8));
    else if (kind < 14 || !early.exists(path)) zero(files, path, start);
    else {
      bytes.set(early.bytes(path).subarray(start, Math.min(bytes.length, start + 4 * pageSize)), start);
      files.put(path, bytes);
    }
  }

  test.each(Array.from({ length: 12 }, (_, nth) => firstSeed + nth))(
    "seed %i returns a state that existed, or says what it lacks",
    async (seed) => {
      const rng = new Prng(seed);
      const files = history.files.clone();
      for (const path of segmentsOf(files).slice(0, -1)) if (rng.below(2) === 0) files.remove(path);
      for (let left = 1 + rng.below(8); left > 0; left--) damage(files, rng);
      expectHonest(history, await salvage(files));
    },
  );
});
