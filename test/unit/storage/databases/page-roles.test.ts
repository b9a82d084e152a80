import { expect, test } from "vitest";
import { orUnusable, PageRoles } from "../../../../src/core/storage/databases/mod.ts";
import { Rng } from "../../../support/rng.ts";
import { addItems, autoVacuumModes, tenantSchema } from "../../../support/tenant-history.ts";
import { firstSeed, isFullTier } from "../../../support/tier.ts";
import { MemoryStore } from "../../sql/sqlite/memory-store.ts";
import { sqlite } from "../writer/group-fixture.ts";

const pageSize = 512;

async function soundFile(autoVacuum: string): Promise<Buffer> {
  const store = new MemoryStore(pageSize);
  const writer = (await sqlite()).openWriter(store, { foreignKeys: false });
  const rows = [addItems("row", 30, 2_000), "DELETE FROM items WHERE id % 3 = 0"];
  for (const sql of [`PRAGMA auto_vacuum = ${autoVacuum}`, "VACUUM", ...tenantSchema, ...rows])
    expect(writer.run(sql)).toMatchObject({ ok: true });
  writer.close();
  return Buffer.from(store.image());
}

/** Changes a link or some bytes of a page other than the first, and returns its number. */
function damage(file: Buffer, rng: Rng): number {
  const pageCount = file.length / pageSize;
  const pgno = rng.within(2, pageCount);
  const value = rng.pick([pgno, rng.below(pageCount + 2), rng.below(2 ** 32), 2 ** 32 - 1]);
  file.writeUInt32BE(value, (pgno - 1) * pageSize + rng.pick([0, 0, rng.below(16), rng.below(pageSize - 3)]));
  return pgno;
}

test.for(autoVacuumModes)(
  "damaged links end an update soon, with a result or a refusal (auto_vacuum %s)",
  async (mode) => {
    const sound = await soundFile(mode);
    const pageCount = sound.length / pageSize;
    const rng = new Rng(firstSeed, mode);
    const outcomes = new Set<string>();
    for (let left = isFullTier ? 5_000 : 100; left > 0; left--) {
      const file = Buffer.from(sound);
      const readPages = (pgno: number, into: Uint8Array): void => void file.copy(into, 0, (pgno - 1) * pageSize);
      const roles = new PageRoles(sound.subarray(0, pageSize));
      const update = (): string => {
        const written = Array.from({ length: rng.within(1, 9) }, () => damage(file, rng));
        let steps = 0;
        for (const _ of roles.update({ pageSize, pageCount, readPages }, written, () => {}))
          if (++steps > 10 * pageCount) return "endless";
        return "done";
      };
      // The first update is a scan, and the later ones follow only the damaged pages.
      const run = (): string => [update(), update(), update()].find((outcome) => outcome !== "done") ?? "done";
      outcomes.add(orUnusable(run, () => "refused"));
    }
    expect(outcomes).toContain("done");
    expect(outcomes).not.toContain("endless");
  },
);
