/** Turns a batch from a guest's outbox into a request for the leader. Nothing that the guest says is trusted. */
import { hashForOutbox } from "../../auth/mod.ts";
import { done, failed, type Outcome } from "../../base/mod.ts";
import type { CallArguments, OutboxDelivery, OutboxTarget } from "../../peers/wire/mod.ts";
import type { Compression } from "../../ports/mod.ts";
import { internalOptions } from "../../service/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { outboxLimits, splitBatch } from "../../sql/request/mod.ts";
import { type DatabaseChoice, optionsOf } from "../../sql/results/mod.ts";
import type { Guest } from "./guest.ts";

/** The largest write, with room for its framing. */
const batchBytesMax = outboxLimits.writeBytesMax + 1024;
/** How long a batch may wait for the writer. */
const startMsMax = 60_000;

/** Returns the batch, or why it is invalid. */
export async function unpackBatch(
  { isCompressed }: OutboxDelivery,
  body: Uint8Array<ArrayBuffer>,
  compression: Compression,
): Promise<Outcome<Uint8Array<ArrayBuffer>>> {
  const { batchWritesMax } = outboxLimits;
  const batch = isCompressed && body.length <= batchBytesMax ? await compression.decompress(body, batchBytesMax) : body;
  if (batch !== null && batch.length <= batchBytesMax && splitBatch(batch, batchWritesMax) !== null) return done(batch);
  return failed(`expected a batch of at most ${batchWritesMax} writes and ${batchBytesMax} bytes`);
}

/** Returns null if the writes are for a database that the guest's token is not for. */
export function outboxStatements(
  { fileSecret, after, isLastTry, format, target }: OutboxDelivery,
  guest: Pick<Guest, "database" | "secretHash">,
): CallArguments["outbox"] | null {
  const choice = choiceFor(target, guest);
  if (choice === null) return null;
  // The mark leaves the token out, so that a clone repeats nothing even with another token.
  const outbox = {
    file: hashForOutbox("file", fileSecret),
    account: hashForOutbox("account", guest.secretHash),
    after,
    isLastTry,
    format,
  };
  const options = optionsOf({ ...choice, transaction: true, isStrict: format === "json", outbox });
  return {
    kind: kinds.execute.batch,
    requestOptions: internalOptions("weak", options, startMsMax),
    write: null,
  };
}

/** The statements of a guest of one database are confined to it later, like all of its others. */
function choiceFor(target: OutboxTarget, { database }: Pick<Guest, "database">): DatabaseChoice | null {
  switch (target.type) {
    case "default":
      return database === null ? {} : null;
    case "named":
      // The user who has added a write on the device may be bound to its database.
      return database === null ? { database: target.name, identity: target.identity, isConfined: true } : null;
    case "own":
      return database?.identity === target.identity ? {} : null;
  }
}
