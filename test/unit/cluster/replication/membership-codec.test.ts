import fc from "fast-check";
import { expect, test } from "vitest";
import { nodeId } from "../../../../src/core/base/mod.ts";
import { decodeConfiguration, encodeConfiguration } from "../../../../src/core/cluster/replication/membership-codec.ts";
import { configuration } from "../../../../src/core/consensus/raft/mod.ts";
import { membershipBytesMax } from "../../../../src/core/storage/log/mod.ts";

const member = fc.record({
  id: fc.string({ minLength: 1, maxLength: 20 }).map(nodeId),
  address: fc.string({ maxLength: 30 }),
  voter: fc.boolean(),
});

test("any configuration comes back as it was", () => {
  fc.assert(
    fc.property(
      fc.uniqueArray(member, { selector: ({ id }) => id, maxLength: 9 }),
      fc.string(),
      (members, clusterId) => {
        const checked = configuration(members);
        if (!checked.ok) throw new Error(checked.error);
        const stored = { clusterId, configuration: checked.value };
        expect(decodeConfiguration(encodeConfiguration(stored))).toEqual({ ok: true, value: stored });
      },
    ),
  );
});

test("garbage is refused with a reason, never believed and never thrown at anybody", () => {
  fc.assert(
    fc.property(
      fc.oneof(
        fc.uint8Array(),
        fc.json().map((text) => new TextEncoder().encode(text)),
      ),
      (bytes) => {
        expect(decodeConfiguration(bytes).ok).toBe(false);
      },
    ),
  );
});

test("a cluster of nine with long names fits into an entry", () => {
  const members = Array.from({ length: 9 }, (_, nth) => ({
    id: nodeId(`node-${nth}.${"long-name.".repeat(10)}example.com`),
    address: `node-${nth}.${"long-name.".repeat(10)}example.com:4002`,
    voter: true,
  }));
  const body = encodeConfiguration({ clusterId: "0123456789abcdef", configuration: { members } });
  expect(body.length).toBeLessThan(membershipBytesMax);
});
