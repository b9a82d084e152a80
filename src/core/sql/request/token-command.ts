/** The commands that change the cluster's tokens, and what is known about their guests. */
import { isJsonObject, type JsonObject, protocolTexts } from "../../base/mod.ts";
import { refusal, type TextReply } from "../results/mod.ts";

/** A row of `sqlite_tokens`. */
export interface TokenRow {
  readonly name: string;
  /** The SHA-256 of the secret or of the subject, in hex. */
  readonly hash: string;
  /** The only database that the token reaches. */
  readonly db: string | null;
  /** Separated by commas. */
  readonly perms: string;
  /** Unix time in ms. */
  readonly expires: number | null;
  /** The claim `sub` of another issuer's tokens, which takes the place of a secret. */
  readonly subject: string | null;
  /** An HMAC of the row under the cluster key. */
  readonly seal: string;
}

/** The last sign of life from a token's guests, and the counts of their outbox. Those are null if they have not been reported. */
export interface Sighting {
  readonly name: string;
  /** Of the guest's secret, which tells the token from a later one with its name. */
  readonly hash: string;
  /** Unix time. */
  readonly atMs: number;
  readonly pending: number | null;
  readonly rejected: number | null;
}

export type TokenCommand =
  | { readonly type: "add-token"; readonly token: TokenRow }
  /** Replaces a token's row and those of its former secrets, unless its database or its seal has changed since they were read. */
  | {
      readonly type: "change-token";
      readonly token: TokenRow;
      readonly formers: readonly TokenRow[];
      readonly oldSeal: string;
      readonly hasNewRights: boolean;
    }
  /** With `db`, only a token that is bound to that database is found. */
  | { readonly type: "drop-token"; readonly token: string; readonly db?: string | undefined }
  | { readonly type: "see-tokens"; readonly sightings: readonly Sighting[] }
  | {
      readonly type: "seal-tokens";
      readonly seals: readonly (readonly [name: string, before: string, after: string])[];
    };

export const isTokenCommand = (command: { readonly type: string }): command is TokenCommand =>
  checksByType.has(command.type) || command.type === "seal-tokens";

/** Returns SQL that selects the rows of a token's former secrets, whose names are its own, a `~` and hex digits. */
export const formersOf = (name: string): string => `name BETWEEN ${name} || '~' AND ${name} || '~~'`;

/** The error of a `change-token` that another change has overtaken. */
export const tokenChangedMeanwhile = "the token was changed by another request: repeat this one";

export const noSuchToken = (name: string, db: string | null): TextReply =>
  refusal("NO_SUCH_TOKEN", `${protocolTexts.noSuchToken}: ${name}${db === null ? "" : ` in the database ${db}`}`);

type Check = (value: unknown) => boolean;
type Checks = Readonly<Record<string, Check>>;

const isText: Check = (value) => typeof value === "string" && value !== "";
const isTextOrNull: Check = (value) => value === null || isText(value);
const isIntegerOrNull: Check = (value) => value === null || Number.isSafeInteger(value);

/** Whether a value is an object whose members are the checked ones. */
const passes = (value: unknown, checks: Checks): boolean =>
  isJsonObject(value) &&
  Object.entries(checks).every(([name, check]) => check(value[name])) &&
  Object.keys(value).every((name) => Object.hasOwn(checks, name));

/** The node that made the row has validated its values, and has sealed it. */
const isTokenRow: Check = (row) =>
  passes(row, {
    name: isText,
    hash: isText,
    db: isTextOrNull,
    perms: isText,
    expires: isIntegerOrNull,
    subject: isTextOrNull,
    seal: isText,
  });

const isSighting: Check = (row) =>
  passes(row, {
    name: isText,
    hash: isText,
    atMs: Number.isSafeInteger,
    pending: isIntegerOrNull,
    rejected: isIntegerOrNull,
  });

/** Only the leader itself issues `seal-tokens`. */
const checksByType = new Map<unknown, Checks>([
  ["add-token", { token: isTokenRow }],
  [
    "change-token",
    {
      token: isTokenRow,
      formers: (rows) => Array.isArray(rows) && rows.every(isTokenRow),
      oldSeal: isText,
      hasNewRights: (value) => typeof value === "boolean",
    },
  ],
  ["drop-token", { token: isText, db: (db) => db === undefined || isText(db) }],
  ["see-tokens", { sightings: (rows) => Array.isArray(rows) && rows.every(isSighting) }],
]);

/** Whether this is a well-formed command about tokens that a node may forward. */
export function isValidTokenCommand({ type, ...members }: JsonObject): boolean {
  const checks = checksByType.get(type);
  return checks !== undefined && passes(members, checks);
}
