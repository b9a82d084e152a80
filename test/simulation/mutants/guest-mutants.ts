import type { Mutant } from "./mutant.ts";

const withGuests = { where: { voters: null, replicas: null, hasGuests: true }, seedsMax: 40 } as const;

const withTenantGuests = { where: { voters: null, replicas: null, hasTenantGuests: true }, seedsMax: 20 } as const;

export const guestMutants: readonly Mutant[] = [
  {
    name: "stop-forgets-kept-entries",
    about: "after a clean restart of the hub, a guest or follower that has missed one write needs a snapshot",
    file: "src/core/storage/files/storage.ts",
    from: "start.index < this.#checkpointIndex ? record : null",
    to: "start.index > this.#checkpointIndex ? record : null",
    ...withGuests,
  },
  {
    name: "restart-forgets-absent-guests",
    about: "a sole hub that no guest has called since its start keeps no entries at its next checkpoint",
    file: "src/core/cluster/replication/replication.ts",
    from: "mayHaveTokens) this.committedEntries.areWanted = true;",
    to: "mayHaveTokens) this.committedEntries.areWanted = false;",
    ...withGuests,
  },
  {
    name: "guest-chooses-forward-id",
    about: "a guest uses a follower's next forward ID, whose write is then taken for a retry",
    file: "src/core/edge/hub/guest-statements.ts",
    from: "forwardIdOf(write.id, database)",
    to: "write.id",
    ...withGuests,
  },
  {
    name: "log-reveals-keys",
    about: "a guest reads another client's automatic key in the log, and uses up its numbers",
    file: "src/core/requests/deduplication/key-subjects.ts",
    from: "hashOfSecret(name).slice(0, 16), 0n",
    to: "random, 0n",
    ...withGuests,
  },
  {
    name: "lease-try-chooses-receipt",
    about: "a guest chooses the try of a lease's grant so that its receipt gets the ID of another client's",
    file: "src/core/requests/deduplication/key-subjects.ts",
    from: "hashOfSecret(name).slice(0, 16), 0n",
    to: "hashOfSecret(slot).slice(0, 16), tries",
    ...withGuests,
  },
  {
    name: "guest-misses-own-write",
    about: "a follower tells a guest to wait for an index from before its write",
    file: "src/core/edge/hub/guest-calls.ts",
    from: "ledTerm === host.cluster.term || (await context.catchUp())",
    to: "true",
    ...withGuests,
  },
  {
    name: "guest-outlasts-withdrawal",
    about: "a follower trusts its cached token, and sends a guest the commits that follow the withdrawal",
    file: "src/core/edge/hub/guests.ts",
    from: "tokens.findWithoutLag(secretHash)",
    to: "tokens.find(secretHash, false)",
    ...withGuests,
  },
  {
    name: "guest-exceeds-memory",
    about: "a guest's requests and unread replies pile up on the hub",
    file: "src/core/edge/hub/guest-memory.ts",
    from: "this.#endLargest();",
    to: "return;",
    ...withGuests,
  },
  {
    name: "guest-keeps-pin",
    about: "the hub's log grows for as long as a guest pretends to copy",
    file: "src/core/cluster/replication/snapshot-server.ts",
    from: "logBytesAfter(snapshot.index) > this.#heldBytesMax",
    to: "false",
    ...withGuests,
  },
  {
    name: "guest-keeps-former-tenant",
    about: "a device that gets a token for another database follows it with the former one's data",
    file: "src/core/cluster/copy/copy-scope.ts",
    from: "granted !== null && granted === held.database",
    to: "granted !== null",
    ...withTenantGuests,
  },
  {
    name: "bound-guest-learns-leader",
    about: "a guest of one database may make the calls of any guest, one of which names the leader's address",
    file: "src/core/edge/hub/guest-calls.ts",
    from: '"node-meta": hubMeta,',
    to: '"node-meta": atLeader,',
    ...withTenantGuests,
  },
];
