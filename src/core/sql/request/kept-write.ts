/**
 * The rules by which a rejected write is applied at most once, whoever tries it again: an operator, its device, or a clone of that.
 *
 * A write is known by its origin, the place at which it was first added. The hub keeps a rejected one, with an open fate. Each later attempt
 * names the origin and runs only if that fate is not settled, and a success settles it in the same transaction. So does a discard.
 */
import type { WriteOrigin } from "../results/mod.ts";
import type { Settlement } from "./outbox-keys.ts";

/** A rejected write that nobody has settled yet, without its body. As JSON, this is part of the data format. */
export interface KeptWrite {
  readonly id: string;
  readonly key: string | null;
  /** The name of the token that has sent it. */
  readonly token: string;
  readonly account: string;
  readonly origin: WriteOrigin;
  /** Unix times, by the clocks of the device and of the hub. */
  readonly addedMs: number | null;
  readonly rejectedMs: number;
  readonly code: string;
  readonly error: string;
  readonly format: "json" | "single";
  /** False if it came without notes. Its device may then send it again without naming it, so no operator may retry it. */
  readonly isNoted: boolean;
}

/** `doubtful` is an open fate of a write that may have been applied before its mark expired. */
export type Fate = Settlement | "open" | "doubtful";

export interface WriteFacts {
  /** Null if the write has never been rejected, or the hub has forgotten that. */
  readonly fate: Fate | null;
  /** Whether the hub may have forgotten the mark of the file that the write is in now. */
  readonly isFileExpired: boolean;
  /** Whether the write is being sent again, and the hub may have forgotten its fate. */
  readonly isOriginExpired: boolean;
}

/** An `applied` write runs nothing and counts as a success. */
export type Admission = "run" | "applied" | "discarded" | "expired";

export function admitWrite({ fate, isFileExpired, isOriginExpired }: WriteFacts): Admission {
  if (fate === "applied" || fate === "discarded") return fate;
  if (isFileExpired || fate === "doubtful") return "expired";
  return fate === null && isOriginExpired ? "expired" : "run";
}

/** The rejections of writes that were not admitted. */
export const unadmitted = {
  discarded: { code: "WRITE_DISCARDED", error: "an operator has discarded this write at the hub" },
  expired: {
    code: "WRITE_EXPIRED",
    error:
      "this write may have been applied: it is older than the hub's marks, so check the data, and add it anew if it is missing",
  },
} as const;
