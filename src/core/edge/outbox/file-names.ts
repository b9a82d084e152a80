/**
 * The names of an outbox's files, and the IDs of its writes. Names hold all that must never change, so that no damaged block can take it.
 *
 *     0000000007.SECRET.default.pending
 *     0000000007.SECRET.default.BIRTH.seal        says how many writes that file has. BIRTH is a Unix time in ms, or 0
 *     0000000008.SECRET.named.IDENTITY.shop.pending
 *     0000000009.SECRET.own.IDENTITY.pending
 *     0000000007.SECRET.default.120.rejected      has rejected writes of the first file, from before its position 120
 */
import { databaseIdentity } from "../../base/mod.ts";
import type { OutboxTarget } from "../../peers/wire/mod.ts";

/** A file to which writes were added. */
export interface Source {
  /** Ascends in the order of creation. */
  readonly number: number;
  /** 32 random hexadecimal digits. See `OutboxDelivery.fileSecret`. */
  readonly secret: string;
  readonly target: OutboxTarget;
}

export interface SealName {
  readonly type: "seal";
  readonly source: Source;
  /** See `BatchDetails`. It isn't in the name of the file itself, so that a device that goes back to 0.8.0 still finds its writes. */
  readonly birthMs: number | null;
}

export type FileName =
  | { readonly type: "pending"; readonly source: Source }
  | SealName
  | { readonly type: "rejected"; readonly source: Source; readonly through: number };

/** Identifies a target in names. Writes with the same result stay in order. */
export function laneOf(target: OutboxTarget): string {
  switch (target.type) {
    case "default":
      return target.type;
    case "own":
      return `${target.type}.${target.identity}`;
    case "named":
      // A database keeps its order when it is renamed. Only those of early releases lack an identity, until then.
      return `${target.type}.${target.identity}${target.identity === 0 ? `.${target.name}` : ""}`;
  }
}

function textOf(target: OutboxTarget): string {
  return target.type === "named" ? `${target.type}.${target.identity}.${target.name}` : laneOf(target);
}

export function formatName(name: FileName): string {
  const { number, secret, target } = name.source;
  const stem = `${String(number).padStart(10, "0")}.${secret}.${textOf(target)}`;
  switch (name.type) {
    case "pending":
      return `${stem}.pending`;
    case "seal":
      return `${stem}.${name.birthMs ?? 0}.seal`;
    case "rejected":
      return `${stem}.${name.through}.rejected`;
  }
}

const namePattern =
  /^(\d{10})\.([\da-f]{32})\.(?:default|own\.(-?\d+)|named\.(-?\d+)\.([\w-]+))\.(?:pending|(\d+)\.seal|(\d+)\.rejected)$/;

/** Returns null for any other name. */
export function parseName(text: string): FileName | null {
  const [, number, secret, own, identity, name, birth, through] = namePattern.exec(text) ?? [];
  if (secret === undefined) return null;
  let target: OutboxTarget = { type: "default" };
  if (own !== undefined) target = { type: "own", identity: databaseIdentity(Number(own)) };
  if (name !== undefined) target = { type: "named", identity: databaseIdentity(Number(identity)), name };
  const source = { number: Number(number), secret, target };
  if (through !== undefined) return { type: "rejected", source, through: Number(through) };
  return birth === undefined ? { type: "pending", source } : { type: "seal", source, birthMs: Number(birth) || null };
}

/** A write's place in the order in which all writes were added. */
export interface WritePlace {
  readonly number: number;
  readonly position: number;
}

/** The digits of the secret keep IDs apart when the numbers begin again, or continue in a clone. Too few of them to matter are revealed. */
export const writeIdOf = ({ number, secret }: Pick<Source, "number" | "secret">, position: number): string =>
  `${number}-${position}-${secret.slice(-8)}`;

/** Returns null if the text is not the ID of a write. */
export function placeOf(id: string): WritePlace | null {
  const [, number, position] = /^(\d{1,10})-(\d{1,10})-[\da-f]{8}$/.exec(id) ?? [];
  return position === undefined ? null : { number: Number(number), position: Number(position) };
}
