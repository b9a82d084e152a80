import { logIndex } from "../../../src/core/base/mod.ts";
import { openDir } from "../../../src/core/storage/files/mod.ts";
import { DraftFiles } from "../../../src/core/storage/inspection/mod.ts";
import { findState, rebuildAll } from "../../../src/core/storage/salvage/mod.ts";
import type { FaultyFiles } from "../../support/faulty-files.ts";
import { databaseChecksum } from "../../unit/storage/pages/database-checksum.ts";
import { type Simulation, Violation } from "../harness/simulation.ts";
import type { Inspector } from "./inspector.ts";

const property = "salvage returns a state that once existed, or says what it lacks";

/** Salvages a copy of a disk that has lost recently synced blocks, and compares the result with the original's log. */
export function checkSalvage(
  sim: Simulation,
  inspector: Inspector,
  disk: FaultyFiles,
  dir: string,
  random: () => number,
): void {
  const { hasher, sqlite } = inspector;
  const original = openDir({ files: new DraftFiles(disk.clone()), dir, hasher, segmentBytes: 1 << 20 });
  const card = disk.clone();
  if (!original.ok || card.loseSyncedBlocks(random).length === 0) return;
  const state = findState(card, dir, hasher);
  if (!state.ok) throw new Violation(property, state.error);
  const { pages, index, findings } = state.value;
  if (!pages.isProven || pages.lost.size > 0) {
    if (!pages.isProven && findings.length === 0) throw new Violation(property, "an unproven state has no finding");
    rebuildAll(sqlite, pages, card.open("salvaged", "create"), card.open("scratch", "create"));
    inspector.checkFile(card.bytes("salvaged"), [], "the salvaged file");
    sim.coverage.hit("salvage rebuilt a database");
    return;
  }
  const { entries } = original.value.log;
  // The original no longer knows the states before its checkpoint, or those that it has truncated.
  if (index === null || index < entries.start.index || index > entries.lastIndex) return;
  if (databaseChecksum(hasher, pages) !== entries.at(logIndex(index)).checksum)
    throw new Violation(property, `the pages are not those of entry ${index}`);
  sim.coverage.hit("salvage found an exact state");
}
