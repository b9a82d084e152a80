/** A model of what a team does to its migrations. Each step inserts the IDs of its changes, so a database shows what ran, and how often. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Database, MigrateOptions } from "../../../src/core/client/mod.ts";
import { Rng } from "../../support/rng.ts";
import { open } from "../../support/this-runtime.ts";
import { firstSeed, isFullTier } from "../../support/tier.ts";

interface File {
  readonly name: string;
  readonly changes: readonly number[];
  readonly revision: number;
}

const stepOf = ({ name, changes, revision }: File) => ({
  name,
  sql: `CREATE TABLE IF NOT EXISTS ran(id); INSERT INTO ran SELECT value FROM json_each('[${changes}]'); SELECT ${revision}`,
});

let node: Awaited<ReturnType<typeof openNode>>;
const openNode = () => open({ memory: true });
beforeAll(async () => {
  node = await openNode();
});
afterAll(() => node.close());

class History {
  readonly #rng: Rng;
  #name: string;
  #files: readonly File[] = [];
  #lastId = 0;

  constructor(seed: number, name: string) {
    this.#rng = new Rng(seed, "migration histories");
    this.#name = name;
  }

  get #db(): Database {
    return node.database(this.#name);
  }

  async play(): Promise<void> {
    await this.#append();
    const events = [
      this.#append,
      this.#merge,
      this.#revert,
      this.#squash,
      this.#rename,
      this.#renumber,
      this.#edit,
      this.#rollBack,
      this.#move,
      this.#loseRecord,
    ];
    for (const event of this.#rng.shuffled([...events, ...events])) {
      if (this.#files.length < 2) await this.#append();
      await event.call(this);
    }
  }

  #newFiles(countMin: number): File[] {
    return Array.from({ length: this.#rng.within(countMin, 3) }, () => {
      const id = ++this.#lastId;
      return { name: `file's ${id}`, changes: [id], revision: 0 };
    });
  }

  #anyIndex(): number {
    return this.#rng.below(this.#files.length);
  }

  #append() {
    return this.#deploy([...this.#files, ...this.#newFiles(2)]);
  }

  #merge() {
    return this.#deploy(this.#files.toSpliced(this.#anyIndex(), 0, ...this.#newFiles(1)), { outOfOrder: true });
  }

  #revert() {
    const kept = this.#files.toSpliced(this.#anyIndex(), 1);
    return this.#deploy([...kept, ...this.#newFiles(0)], { repair: kept.length });
  }

  #squash() {
    const count = Math.max(2, this.#anyIndex() + 1);
    const changes = this.#files.slice(0, count).flatMap((file) => file.changes);
    const squashed = { name: `squash ${++this.#lastId}`, changes, revision: 0 };
    return this.#deploy([squashed, ...this.#files.slice(count), ...this.#newFiles(0)], { repair: 1 });
  }

  #changeOne(chosen: number, change: Partial<File>, cure?: MigrateOptions) {
    const files = this.#files.map((file, at) => (at === chosen ? { ...file, ...change } : file));
    return this.#deploy([...files, ...this.#newFiles(0)], cure);
  }

  #rename() {
    return this.#changeOne(this.#anyIndex(), { name: `renamed ${++this.#lastId}` });
  }

  #edit() {
    const chosen = this.#anyIndex();
    return this.#changeOne(chosen, { revision: ++this.#lastId }, { repair: chosen + 1 });
  }

  #renumber() {
    const merged = this.#files.toSpliced(this.#anyIndex(), 0, ...this.#newFiles(1));
    return this.#deploy(
      merged.map((file, at) => ({ ...file, name: `${at}.sql` })),
      { outOfOrder: true },
    );
  }

  async #rollBack() {
    const older = this.#files;
    await (this.#rng.chance(0.5) ? this.#append() : this.#merge());
    const newer = this.#files;
    await this.#deploy(older, { allowAhead: true });
    await this.#deploy(newer);
  }

  async #move() {
    const from = this.#name;
    this.#name += "x";
    const way = this.#rng.pick(["copy", "&fmt=sql", "&fmt=sql", ""]);
    await node.databases.create(this.#name, way === "copy" ? { from } : {});
    if (way !== "copy") {
      const body = await (await node.fetch(`/db/backup?db=${from}${way}`)).arrayBuffer();
      expect(await (await node.fetch(`/db/load?db=${this.#name}`, { method: "POST", body })).text()).not.toContain(
        "error",
      );
    }
    await this.#merge();
  }

  async #loseRecord() {
    await this.#db.exec("DROP TABLE quolite_migrations");
    await this.#deploy([...this.#files, ...this.#newFiles(0)], { baseline: this.#files.length });
  }

  /** Deploys a directory, which must be refused without its `cure` if it has one. */
  async #deploy(files: readonly File[], cure?: MigrateOptions) {
    this.#files = files;
    const steps = files.map(stepOf);
    const quiet = { onWarning: () => {} };
    if (cure !== undefined) {
      const before = await this.#ran();
      await expect(this.#db.migrate(steps, quiet)).rejects.toMatchObject({ code: "VERSION_UNKNOWN" });
      expect(await this.#ran()).toEqual(before);
    }
    const options = { ...quiet, ...cure };
    if (this.#rng.chance(0.4)) await this.#runUntilKilled(steps, options);
    const runner = async () => {
      await this.#db.migrate(steps, options);
      const ran = await this.#ran();
      expect(ran).toEqual([...new Set(ran)]);
      expect(ran).toEqual(expect.arrayContaining(files.flatMap(({ changes }) => changes)));
    };
    await Promise.all(Array.from({ length: this.#rng.pick([1, 2]) }, runner));
  }

  /** The runner dies while one of its requests is under way, which may then race the next runner. */
  async #runUntilKilled(steps: ReturnType<typeof stepOf>[], options: MigrateOptions) {
    const kill = new AbortController();
    let requestsLeft = Number.POSITIVE_INFINITY;
    const fetch = (url: string, init?: RequestInit) => {
      const response = node.fetch(url, { ...init, signal: null });
      if (--requestsLeft === 0) kill.abort("killed");
      return response;
    };
    const db = await open({ url: "http://localhost:4001", fetch, database: this.#name });
    requestsLeft = this.#rng.within(2, 5);
    await db.migrate(steps, { ...options, signal: kill.signal }).catch((error) => expect(error).toBe("killed"));
    await db.close();
  }

  async #ran() {
    return (await this.#db.query("SELECT id FROM ran")).map(({ id }) => id);
  }
}

test.each(Array.from({ length: isFullTier ? 10 : 2 }, (_, at) => firstSeed + at))(
  "no step runs twice, and a run that succeeds has left none out (seed %i)",
  async (seed) => {
    await node.databases.create(`seed-${seed}`);
    await new History(seed, `seed-${seed}`).play();
  },
);
