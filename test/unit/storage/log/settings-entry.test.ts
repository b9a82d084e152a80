import * as fc from "fast-check";
import { expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import {
  type ClusterSettings,
  decodeSettings,
  encodeSettings,
  firstSettings,
  settingsBytesMax,
  settingsOf,
} from "../../../../src/core/storage/log/settings-entry.ts";

const natural = fc.maxSafeNat();
const someSettings: fc.Arbitrary<ClusterSettings> = fc.record({
  capture: fc.option(natural.map((since) => ({ since: logIndex(since) }))),
  webhook: fc.option(fc.record({ through: natural.map(logIndex), timeMs: natural })),
});
const bodyOf = (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value));

test("changing one cluster setting preserves the others, and the result fits into a checkpoint record", async () => {
  await fc.assert(
    fc.property(someSettings, someSettings, natural, (former, { capture, webhook }, at) => {
      const index = logIndex(at);
      const moved = encodeSettings(former, { webhook });
      expect(decodeSettings(index, moved)).toEqual({ ok: true, value: { ...former, webhook } });
      const switched = encodeSettings(former, { capture: capture !== null });
      const begun = former.capture ?? { since: index };
      const expected = { ...former, capture: capture === null ? null : begun };
      expect(decodeSettings(index, switched)).toEqual({ ok: true, value: expected });
      for (const body of [moved, switched]) expect(body.length).toBeLessThanOrEqual(settingsBytesMax);
    }),
  );
});

test("cluster settings keep the list of databases with foreign_keys=OFF, but drop the per-user states if they don't fit", () => {
  const index = logIndex(4);
  const stored = (states: readonly string[]) => {
    const foreignKeysOff = { untilMs: 7, databases: ["a"], states };
    const first = settingsOf({ index, body: encodeSettings(firstSettings, { foreignKeysOff }) });
    return settingsOf({ index, body: encodeSettings(first, { capture: true }) }).foreignKeysOff;
  };
  expect(stored([":ann:"])).toEqual({ untilMs: 7, databases: ["a"], states: [":ann:"] });
  expect(stored(["x".repeat(settingsBytesMax)])).toEqual({ untilMs: 7, databases: ["a"] });
});

test("enabling named databases raises the format version of the cluster settings, and later changes keep it raised", () => {
  const [index, versionOf] = [logIndex(4), (body: Uint8Array) => JSON.parse(new TextDecoder().decode(body)).version];
  const first = settingsOf({ index, body: encodeSettings(firstSettings, { databases: true }) });
  const body = encodeSettings(first, { capture: false, webhook: null });
  expect(versionOf(body)).toBe(2);
  expect(versionOf(encodeSettings(firstSettings, { capture: true }))).toBe(1);
});

test.each([
  [new Uint8Array([123]), "a JSON object"],
  [bodyOf(null), "a JSON object"],
  [bodyOf({ version: 5, capture: null, webhook: null }), "newer version"],
  [bodyOf({ version: 1, webhook: null }), "broken setting"],
  [bodyOf({ version: 1, capture: { since: -1 }, webhook: null }), "broken setting"],
  [bodyOf({ version: 1, capture: null, webhook: { through: 3 } }), "broken setting"],
])("decoding rejects a settings entry that is malformed or from a newer version (case %#)", (body, reason) => {
  expect(decodeSettings(logIndex(3), body)).toEqual({ ok: false, error: expect.stringContaining(reason) });
});

test("the settings for foreign keys survive other changes, and fit beside the largest of them", async () => {
  const index = logIndex(Number.MAX_SAFE_INTEGER);
  const foreignKeysOff = { untilMs: 9_999_999_999_999, databases: Array.from({ length: 8 }, () => "1z141z3") };
  const webhook = { through: index, timeMs: foreignKeysOff.untilMs };
  const largest = { capture: { since: index }, webhook, databases: true, erasure: index, foreignKeysOff } as const;
  const own = fc.record(
    { foreignKeysFlag: fc.boolean(), foreignKeysPragma: fc.constant(true as const) },
    { requiredKeys: [] },
  );
  await fc.assert(
    fc.property(own, fc.constantFrom<ClusterSettings>(firstSettings, largest), (change, former) => {
      const body = encodeSettings(settingsOf({ index, body: encodeSettings(former, change) }), {});
      expect(settingsOf({ index, body })).toEqual({ ...former, ...change });
      expect(body.length).toBeLessThanOrEqual(settingsBytesMax);
    }),
  );
});

test("an entry with a setting for foreign keys has an expired keysOff, so that 0.8.0 keeps it", () => {
  const body = encodeSettings(firstSettings, { foreignKeysFlag: false });
  expect(JSON.parse(new TextDecoder().decode(body))).toMatchObject({ version: 1, keysOff: [0, []] });
});
