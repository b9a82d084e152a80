/** The calls with which a guest delivers its outbox. */
import { type DatabaseIdentity, databaseIdentity, databaseNameError } from "../../base/mod.ts";
import type { BatchDetails, OutboxBatch, WriteNote } from "../../sql/results/mod.ts";
import type { HeadValue } from "./head.ts";
import type { HeadReader } from "./head-reader.ts";

/** The database that writes are for. */
export type OutboxTarget =
  /** The default database of a hub, for a guest of all databases. */
  | { readonly type: "default" }
  | { readonly type: "named"; readonly name: string; readonly identity: DatabaseIdentity }
  /** The database to which the token of a guest of one database was bound. */
  | { readonly type: "own"; readonly identity: DatabaseIdentity };

export interface OutboxDelivery extends Pick<OutboxBatch, "after" | "isLastTry" | "format"> {
  /** The file's random ID. Only the device and its clones know it, so nobody else can move the file's mark. */
  readonly fileSecret: string;
  readonly target: OutboxTarget;
  readonly isCompressed: boolean;
}

export interface NotedDelivery extends OutboxDelivery {
  /** See `BatchDetails`. */
  readonly birthMs: number | null;
}

export interface OutboxCounts {
  readonly pending: number;
  readonly rejected: number;
}

export function writeOutboxDelivery(delivery: OutboxDelivery): readonly HeadValue[] {
  const { fileSecret, after, isLastTry, format, isCompressed, target } = delivery;
  const fields = [fileSecret, after, isLastTry, format, isCompressed, target.type];
  switch (target.type) {
    case "default":
      return fields;
    case "named":
      return [...fields, target.identity, target.name];
    case "own":
      return [...fields, target.identity];
  }
}

export const readOutboxDelivery = (reader: HeadReader): OutboxDelivery => ({
  fileSecret: readHash(reader),
  after: readPosition(reader),
  isLastTry: reader.flag(),
  format: reader.oneOf(["json", "single"]),
  isCompressed: reader.flag(),
  target: readTarget(reader),
});

export const writeNotedDelivery = (delivery: NotedDelivery): readonly HeadValue[] => [
  delivery.birthMs,
  ...writeOutboxDelivery(delivery),
];

export const readNotedDelivery = (reader: HeadReader): NotedDelivery => ({
  birthMs: readTime(reader),
  ...readOutboxDelivery(reader),
});

export const writeOutboxBatch = ({ file, account, after, isLastTry, format }: OutboxBatch): readonly HeadValue[] => [
  file,
  account,
  after,
  isLastTry,
  format,
];

export const readOutboxBatch = (reader: HeadReader): OutboxBatch => ({
  file: readHash(reader),
  account: readHash(reader),
  after: readPosition(reader),
  isLastTry: reader.flag(),
  format: reader.oneOf(["json", "single"]),
});

export const writeBatchDetails = ({ birthMs, notes }: BatchDetails): readonly HeadValue[] => [
  birthMs,
  notes.map(({ id, addedMs, key, original }) => [
    id,
    addedMs,
    key,
    ...(original === null ? [null] : [original.file, original.position, original.birthMs]),
  ]),
];

export const readBatchDetails = (reader: HeadReader): BatchDetails => ({
  birthMs: readTime(reader),
  notes: reader.list(() => readNote(reader)),
});

function readNote(reader: HeadReader): WriteNote {
  reader.enter();
  const note = {
    id: reader.text(),
    addedMs: readTime(reader),
    key: reader.textOrNull(),
    original: reader.orNull(() => ({
      file: readHash(reader),
      position: readPosition(reader),
      birthMs: readTime(reader),
    })),
  };
  reader.leave();
  return note;
}

const readTime = (reader: HeadReader): number | null => reader.orNull(() => reader.natural());

function readHash(reader: HeadReader): string {
  const text = reader.text();
  if (!/^[\da-f]{32}$/.test(text)) reader.reject("expected 32 hexadecimal digits");
  return text;
}

function readPosition(reader: HeadReader): number {
  const position = reader.natural();
  if (position >= 2 ** 32) reader.reject("no file of an outbox has so many writes");
  return position;
}

function readTarget(reader: HeadReader): OutboxTarget {
  const type = reader.oneOf(["default", "named", "own"]);
  if (type === "default") return { type };
  const identity = databaseIdentity(reader.number());
  if (type === "own") return { type, identity };
  const name = reader.text();
  if (databaseNameError(name) !== null) reader.reject("no database's name");
  return { type, identity, name };
}
