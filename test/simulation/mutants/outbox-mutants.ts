import type { Mutant } from "./mutant.ts";

const withOutboxes = { where: { voters: null, replicas: null, hasOutboxes: true }, seedsMax: 20 } as const;

export const outboxMutants: readonly Mutant[] = [
  {
    name: "outbox-directory-not-synced",
    about: "a device that loses power forgets writes that it has confirmed",
    file: "src/core/edge/outbox/outbox-disk.ts",
    from: 'return this.files.call("syncDir", this.dir);',
    to: "return Promise.resolve();",
    ...withOutboxes,
  },
  {
    name: "outbox-batch-overlaps-mark",
    about: "after a lost answer, the last write that the hub has run is run again",
    file: "src/core/storage/writer/outbox-marks.ts",
    from: "if (batch.after < mark.through)",
    to: "if (batch.after + 1 < mark.through)",
    ...withOutboxes,
  },
  {
    name: "outbox-mark-belongs-to-token",
    about: "a clone with another token repeats the writes of its original",
    file: "src/core/edge/hub/outbox-batches.ts",
    from: 'hashForOutbox("file", fileSecret)',
    to: 'hashForOutbox("file", guest.secretHash + fileSecret)',
    ...withOutboxes,
  },
  {
    name: "outbox-mark-reveals-secret",
    about: "a guest finds another device's mark in its copy and moves it, so that the device drops its writes",
    file: "src/core/edge/hub/outbox-batches.ts",
    from: 'hashForOutbox("file", fileSecret)',
    to: "fileSecret",
    ...withOutboxes,
  },
];
