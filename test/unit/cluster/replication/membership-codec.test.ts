import * as fc from "fast-check";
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

test("any cluster configuration survives encoding and decoding", async () => {
  await fc.assert(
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

test("decoding arbitrary bytes as a cluster configuration returns an error without throwing", async () => {
  await fc.assert(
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

test("the configuration of nine members with long names fits into a membership entry", () => {
  const members = Array.from({ length: 9 }, (_, nth) => ({
    id: nodeId(`node-${nth}.${"long-name.".repeat(10)}example.com`),
    address: `node-${nth}.${"long-name.".repeat(10)}example.com:4002`,
    voter: true,
  }));
  const body = encodeConfiguration({ clusterId: "0123456789abcdef", configuration: { members } });
  expect(body.length).toBeLessThan(membershipBytesMax);
});
