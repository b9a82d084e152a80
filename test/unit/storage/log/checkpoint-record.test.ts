import { expect, test } from "vitest";
import { logIndex, segmentId, term } from "../../../../src/core/base/mod.ts";
import { encodeCheckpointRecord } from "../../../../src/core/storage/log/checkpoint-record.ts";
import { membershipBytesMax, slotPayloadBytesMax } from "../../../../src/core/storage/log/mod.ts";
import { encodeSettings, settingsBytesMax } from "../../../../src/core/storage/log/settings-entry.ts";

test("the largest settings and member list fit into a checkpoint record", () => {
  const index = logIndex(Number.MAX_SAFE_INTEGER);
  const timeMs = Date.UTC(9999);
  const hashes = Array.from({ length: 8 }, () => (2 ** 32 - 1).toString(36));
  const body = encodeSettings(
    { capture: { since: index }, webhook: { through: index, timeMs }, databases: true, tokens: true, erasure: index },
    { foreignKeysOff: { untilMs: timeMs, databases: hashes, states: hashes } },
  );
  expect(body.length).toBeLessThanOrEqual(settingsBytesMax);
  const entry = { index, term: term(1) };
  const place = { segment: segmentId(1), position: 0, target: index, entryChecksum: 0n };
  const file = { base: `image-${index}.sqlite`, pageSize: 4096, pageCount: 1, checksum: 0n };
  const membership = { ...entry, body: new Uint8Array(membershipBytesMax) };
  const record = encodeCheckpointRecord({ ...entry, ...place, ...file, membership, settings: { ...entry, body } });
  expect(record.length).toBeLessThanOrEqual(slotPayloadBytesMax);
});
