import * as fc from "fast-check";
import { expect, test } from "vitest";
import { logIndex, nodeId } from "../../../../src/core/base/mod.ts";
import {
  type Configuration,
  type ConfigurationChange,
  ConfigurationHistory,
  changed,
  configuration,
  isOnlyVoter,
  memberOf,
  votersChanged,
  votersOf,
} from "../../../../src/core/consensus/metadata/configuration.ts";
import { majorityOf } from "../../../../src/core/consensus/raft/progress.ts";

const ids = ["a", "b", "c", "d", "e", "f"].map(nodeId);
const memberArbitrary = fc.record({
  id: fc.constantFrom(...ids),
  address: fc.constantFrom("x:1", "y:2"),
  voter: fc.boolean(),
});
const changeArbitrary: fc.Arbitrary<ConfigurationChange> = fc.oneof(
  memberArbitrary.map((member) => ({ type: "put" as const, member })),
  fc.constantFrom(...ids).map((id) => ({ type: "remove" as const, id })),
);

function first(): Configuration {
  const built = configuration([{ id: nodeId("a"), address: "x:1", voter: true }]);
  if (!built.ok) throw new Error(built.error);
  return built.value;
}

test("a cluster configuration sorts its members, and rejects duplicate and empty IDs", () => {
  const member = (id: string) => ({ id: nodeId(id), address: "", voter: true });
  expect(configuration([member("b"), member("a")])).toEqual({
    ok: true,
    value: { members: [member("a"), member("b")] },
  });
  expect(configuration([member("a"), member("a")])).toEqual({ ok: false, error: "member a is there twice" });
  expect(configuration([member("")])).toEqual({ ok: false, error: "a member has an empty id" });
});

test("any sequence of membership changes keeps members sorted and unique, keeps a voter, and changes one voter at a time", async () => {
  await fc.assert(
    fc.property(fc.array(changeArbitrary, { maxLength: 20 }), (changes) => {
      let before = first();
      for (const change of changes) {
        const after = changed(before, change);
        if (!after.ok) {
          expect(votersOf(before)).toHaveLength(1);
          continue;
        }
        const names = after.value.members.map(({ id }) => id);
        expect(names).toEqual([...new Set(names)].sort());
        expect(votersOf(after.value).length).toBeGreaterThan(0);
        expect(votersChanged(before, after.value)).toBeLessThanOrEqual(1);
        const id = change.type === "put" ? change.member.id : change.id;
        expect(memberOf(after.value, id)).toEqual(change.type === "put" ? change.member : undefined);
        before = after.value;
      }
    }),
  );
});

// Thesis §4.1, Figure 4.3: majorities overlap if one server changes at a time.
test("the majorities before and after a membership change always overlap", async () => {
  await fc.assert(
    fc.property(fc.array(changeArbitrary, { maxLength: 12 }), (changes) => {
      let before = first();
      for (const change of changes) {
        const after = changed(before, change);
        if (!after.ok) continue;
        const [old, young] = [votersOf(before), votersOf(after.value)];
        const union = new Set([...old, ...young]).size;
        expect(majorityOf(old.length) + majorityOf(young.length)).toBeGreaterThan(union);
        before = after.value;
      }
    }),
  );
});

test("a membership change that is a no-op returns the same configuration object", () => {
  const before = first();
  const same = changed(before, { type: "put", member: { id: nodeId("a"), address: "x:1", voter: true } });
  expect(same.ok && same.value === before).toBe(true);
  const unknown = changed(before, { type: "remove", id: nodeId("z") });
  expect(unknown.ok && unknown.value === before).toBe(true);
});

test("a node still counts as the only voter after a non-voter is added", () => {
  const added = changed(first(), { type: "put", member: { id: nodeId("b"), address: "", voter: false } });
  expect(added.ok && isOnlyVoter(added.value, nodeId("a"))).toBe(true);
  expect(added.ok && isOnlyVoter(added.value, nodeId("b"))).toBe(false);
});

test("the configuration history returns the configuration at each index across appends, truncations and compactions", async () => {
  type Step = { readonly type: "append" | "cut" | "drop"; readonly by: number };
  const step: fc.Arbitrary<Step> = fc.record({
    type: fc.constantFrom("append", "cut", "drop"),
    by: fc.integer({ min: 1, max: 5 }),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const held = (index: number) => ({ index: logIndex(index), configuration: first() });
      const origin = held(0);
      const history = new ConfigurationHistory(origin);
      let model = [origin];
      let base = 0;
      for (const { type, by } of steps) {
        const latest = model.at(-1)?.index ?? 0;
        if (type === "append") {
          const entry = held(Math.max(latest, base) + by);
          history.append([entry]);
          model.push(entry);
        } else if (type === "cut") {
          const from = Math.max(base + 1, latest - by);
          history.truncateFrom(logIndex(from));
          model = model.filter((one) => one.index < from);
        } else {
          base = Math.min(base + by, latest);
          history.dropThrough(logIndex(base));
          const kept = model.findLastIndex((one) => one.index <= base);
          model = model.slice(Math.max(0, kept));
        }
        expect(history.latest).toBe(model.at(-1));
        for (let at = base; at <= latest + 6; at++) {
          expect(history.at(logIndex(at)).index).toBe((model.findLast((one) => one.index <= at) ?? model[0])?.index);
        }
      }
    }),
  );
});
