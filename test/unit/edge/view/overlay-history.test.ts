import { expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { OverlayHistory } from "../../../../src/core/edge/view/overlay-history.ts";
import type { OverlayLease } from "../../../../src/core/storage/threads/mod.ts";
import { bareOverlay, type Overlay, spareSlot } from "../../../../src/core/storage/work/mod.ts";
import { Rng } from "../../../support/rng.ts";

test("leased overlays keep their pages while later ones reuse all other slots", () => {
  const rng = new Rng(1, "overlays");
  /** The content of each slot, and of each page of the newest overlay. */
  const file: number[] = [];
  const pages = new Map<number, number>();
  const contentOf = ({ pgnos, slots }: Overlay) =>
    new Map([...pgnos].map((pgno, nth) => [pgno, file[slots[nth] ?? -1]]));
  const counts = { pins: 0, ends: 0 };
  const history = new OverlayHistory(bareOverlay({ index: logIndex(1), pageCount: 20 }), {
    pin: () => {
      counts.pins++;
      return () => counts.pins--;
    },
    ended: () => counts.ends++,
  });
  const leases: { lease: OverlayLease; expected: ReadonlyMap<number, number> }[] = [];
  const releaseAny = (): void => {
    for (const { lease, expected } of leases.splice(rng.below(leases.length), 1)) {
      expect(contentOf(lease.overlay)).toEqual(expected);
      lease.release();
    }
  };
  for (let step = 0; step < 1_000; step++) {
    if (rng.chance(0.3)) leases.push({ lease: history.lease(), expected: new Map(pages) });
    const before = history.extensible();
    if (leases.length > 2) releaseAny();
    const pageCount = rng.chance(0.1) ? 10 : 20;
    const pgnos = Array.from({ length: pageCount }, (_, nth) => nth + 1).filter(() => rng.chance(0.2));
    for (const pgno of pages.keys()) if (pgno > pageCount) pages.delete(pgno);
    for (const [nth, pgno] of pgnos.entries()) {
      pages.set(pgno, 100 * step + pgno);
      file[spareSlot(before.spare ?? { free: [], end: -1 }, nth)] = 100 * step + pgno;
    }
    history.grow(before, { type: "extended", count: 1, rejections: [], pgnos, pageCount });
    expect(contentOf(history.newest)).toEqual(pages);
  }
  expect(history.slotCount).toBeLessThanOrEqual(5 * 20);
  history.close();
  expect(counts.ends).toBe(0);
  while (leases.length > 0) releaseAny();
  expect(counts).toEqual({ pins: 0, ends: 1 });
});
