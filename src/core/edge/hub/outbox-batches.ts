/** Turns a batch from a guest's outbox into a request for the leader. Nothing that the guest says is trusted. */
import { hashForOutbox } from "../../auth/mod.ts";
import { done, failed, freeIfLong, type Outcome } from "../../base/mod.ts";
import type { CallArguments, NotedDelivery, OutboxDelivery, OutboxTarget } from "../../peers/wire/mod.ts";
import type { Compression } from "../../ports/mod.ts";
import { internalOptions } from "../../service/mod.ts";
import { kinds } from "../../sql/kinds/mod.ts";
import { outboxLimits, splitBatch, splitNotedBatch } from "../../sql/request/mod.ts";
import { type BatchDetails, type DatabaseChoice, optionsOf } from "../../sql/results/mod.ts";
import type { Guest } from "./guest.ts";
import type { GuestMemory } from "./guest-memory.ts";
import { LeaderShare } from "./leader-share.ts";

/** The largest write, with room for its note and its framing. */
export const batchBytesMax: number = outboxLimits.writeBytesMax + 8 * 1024;
/** How long a batch may wait for the writer. */
const startMsMax = 60_000;

/**
 * A small message can unpack to a large batch, so batches wait here as they have arrived. Unpacked ones get only a sixteenth of the guests'
 * memory, because each is copied several times on its way into the log.
 */
export class BatchRoom {
  readonly #memory: Pick<GuestMemory, "bytesMax" | "charge">;
  readonly #compression: Compression;
  readonly #share: LeaderShare;

  constructor(memory: Pick<GuestMemory, "bytesMax" | "charge">, compression: Compression) {
    this.#memory = memory;
    this.#compression = compression;
    this.#share = new LeaderShare(memory.bytesMax / 16);
  }

  /** Passes the unpacked body to `use`, or null if it is too large or damaged. Resolves to null if the signal aborts before its turn. */
  async unpack<T>(
    token: string,
    { isCompressed, body, signal }: { isCompressed: boolean; body: Uint8Array<ArrayBuffer>; signal: AbortSignal },
    use: (unpacked: Uint8Array<ArrayBuffer> | null) => Promise<T>,
  ): Promise<T | null> {
    const free = await this.#share.take(token, isCompressed ? batchBytesMax : body.length, signal);
    if (free === null) return null;
    let bytes = 0;
    try {
      const unpacked = isCompressed ? await this.#compression.decompress(body, batchBytesMax) : body;
      if (isCompressed) freeIfLong(body);
      bytes = unpacked?.length ?? 0;
      this.#memory.charge(bytes);
      free(bytes);
      return await use(unpacked);
    } finally {
      this.#memory.charge(-bytes);
      free();
    }
  }
}

export interface ReadBatch {
  readonly writes: Uint8Array<ArrayBuffer>;
  readonly details: BatchDetails | undefined;
}

/** Returns the writes of an unpacked body with their notes, or why it is invalid. Takes ownership of the body. */
export function readBatch(
  delivery: OutboxDelivery | NotedDelivery,
  body: Uint8Array<ArrayBuffer> | null,
): Outcome<ReadBatch> {
  const { batchWritesMax } = outboxLimits;
  const invalid = failed(`expected a batch of at most ${batchWritesMax} writes and ${batchBytesMax} bytes`);
  if (body === null) return invalid;
  if (!("birthMs" in delivery))
    return splitBatch(body, batchWritesMax) === null ? invalid : done({ writes: body, details: undefined });
  const noted = splitNotedBatch(body);
  freeIfLong(body);
  if (noted === null) return invalid;
  const notes = noted.notes.map(({ original, ...note }) => ({
    ...note,
    original: original && { ...original, file: hashForOutbox("file", original.file) },
  }));
  return done({ writes: noted.writes, details: { birthMs: delivery.birthMs, notes } });
}

/** Returns null if the writes are for a database that the guest's token is not for. */
export function outboxStatements(
  { fileSecret, after, isLastTry, format, target }: OutboxDelivery,
  guest: Pick<Guest, "database" | "secretHash">,
  details?: BatchDetails,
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
    ...(details && { details }),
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
