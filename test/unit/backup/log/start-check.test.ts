import { expect, test } from "vitest";
import { BackupReplica } from "../../../../src/core/backup/log/replica.ts";
import {
  checkStore,
  type NewCluster,
  type StoredReplica,
  startRefusal,
} from "../../../../src/core/backup/log/start-check.ts";
import { MemoryStore } from "./memory-store.ts";

const empty: NewCluster = { clusterId: "new", restored: null, mayReplace: false };
const replica: StoredReplica = {
  name: "memory",
  ownerId: "old",
  newestTxid: 9,
  rollbacks: [{ point: "noon", replacedTxid: 5 }],
};

test.each<[string, Partial<NewCluster>, Partial<StoredReplica>, RegExp | null]>([
  ["an empty node beside a backup", {}, {}, /another cluster.*-restore-from/],
  ["an empty node beside Litestream's backup", {}, { ownerId: null }, /-restore-from/],
  ["an empty node beside a replica without files", {}, { newestTxid: 0 }, null],
  ["an empty node with -replicate-takeover", { mayReplace: true }, {}, null],
  ["a founder whose cluster already ships", {}, { ownerId: "new" }, null],
  ["a restored node", { restored: { point: null } }, {}, null],
  ["a first rollback", { restored: { point: "dawn" } }, {}, null],
  ["a repeated rollback", { restored: { point: "noon" } }, {}, /remove -restore-at.*0000000000000006/],
  ["a repeated rollback with -replicate-takeover", { restored: { point: "noon" }, mayReplace: true }, {}, /already/],
  ["a rollback that was never uploaded", { restored: { point: "noon" } }, { newestTxid: 5 }, null],
  ["a founder whose cluster has just rolled back", { restored: { point: "noon" } }, { ownerId: "new" }, null],
])("the start of %s", (_, cluster, stored, expected) => {
  const refusal = startRefusal({ ...empty, ...cluster }, { ...replica, ...stored });
  expect(refusal).toEqual(expected && expect.stringMatching(expected));
});

test.each([
  ["has no conditional writes", { conditionError: async () => "unknown" }],
  ["overwrites files", { put: async () => "stored" }],
])("no cluster is created with a store that %s", async (fault, changes) => {
  const { place } = Object.assign(new MemoryStore(() => 0), changes);
  const refusal = await checkStore(new BackupReplica(place), new AbortController().signal);
  expect(refusal).toContain(`the store ${fault}`);
});
