import { databaseNameError, isJsonObject, type JsonObject } from "../base/mod.ts";
import { type Restriction, restrictionIn } from "./restrictions.ts";

export type Access = "ro" | "rw";

/** The claims of a valid token that quolite understands. */
export interface Claims {
  /** The user's name, or null if the token is not tied to a user. */
  readonly subject: string | null;
  readonly mayWrite: boolean;
  /** The only database that the token can access. If absent, its user's restrictions apply. */
  readonly database?: string;
  /** The only databases that the token can access according to libSQL's claims, which call them namespaces. */
  readonly namespaces?: ReadonlyMap<string, Access>;
  /** The period of validity, in Unix seconds. */
  readonly from: number;
  readonly until: number;
  /** The claim `iat` in Unix ms, which issuers usually round down to a second. */
  readonly issuedAtMs?: number;
}

/** Restrictions to tables, and Turso's to groups of databases. Ignoring them would grant more than the issuer intended. */
const unsupportedClaims = ["tables", "perm", "gid"];
const knownClaims = ["sub", "aud", "exp", "nbf", "iat", "db", "a", "id", "p"];

/** The scopes in libSQL's claim `p`. Those that allow writing come last, so that they win. */
const scopes = { ro: "ro", roa: "ro", rw: "rw", rwa: "rw", ddl: "rw" } as const;

/** Returns whether the claims, valid or not, restrict the token to certain databases. */
export const restrictsDatabases = (claims: JsonObject): boolean =>
  claims.db !== undefined || ["id", "p", ...unsupportedClaims].some((name) => (claims[name] ?? null) !== null);

/** Interprets the payload of a token. With an `audience`, the claim `aud` must name it. */
export function readClaims(
  payload: JsonObject,
  audience: string | null,
): Claims | "invalid" | "unsupported" | "audience" {
  const claims = withoutUnrelated(payload);
  const { sub: subject = null, exp, nbf: from = 0, db: database, iat } = claims;
  // libSQL writes null for a token that never expires.
  const until = exp ?? Number.POSITIVE_INFINITY;
  if (subject !== null && (typeof subject !== "string" || subject === "")) return "invalid";
  if (database !== undefined && (typeof database !== "string" || databaseNameError(database) !== null))
    return "invalid";
  const rights = libsqlRights(claims);
  if (typeof until !== "number" || typeof from !== "number" || rights === null) return "invalid";
  const enforced = {
    database: database !== undefined || rights.namespaces !== undefined,
    lifetime: Number.isFinite(until),
  };
  if (hasUnsupportedClaim(claims, enforced)) return "unsupported";
  if (audience !== null && ![claims.aud].flat().includes(audience)) return "audience";
  return { subject, from, until, ...rights, ...(database === undefined ? {} : { database }), ...issueTime(iat) };
}

const issueTime = (iat: unknown): Pick<Claims, "issuedAtMs"> =>
  typeof iat === "number" ? { issuedAtMs: iat * 1000 } : {};

/** A claim such as `tenant` or `expires_in` is only a remark if the token has that kind of restriction in a form that is `enforced`. */
function hasUnsupportedClaim(claims: JsonObject, enforced: Partial<Record<Restriction, boolean>>): boolean {
  return Object.entries(claims).some(([name, value]) => {
    if (value === null || knownClaims.includes(name)) return false;
    const restriction = restrictionIn(name);
    return unsupportedClaims.includes(name) || (restriction !== null && enforced[restriction] !== true);
  });
}

/**
 * A token with `db` was issued for quolite, and is confined to that database. Its `id` and `gid` mean something else, such as a user
 * and a group, and so does a `p` that is not libSQL's list.
 */
function withoutUnrelated(claims: JsonObject): JsonObject {
  if (claims.db === undefined) return claims;
  const { p = null } = claims;
  return { ...claims, id: null, gid: null, p: isJsonObject(p) ? p : null };
}

/** Reads `a`, `id` and `p` as libSQL's server does, where `p` overrides the other two. Returns null if one is malformed. */
function libsqlRights({ a, id = null, p = null }: JsonObject): Pick<Claims, "mayWrite" | "namespaces"> | null {
  const access = a ?? "rw";
  if ((access !== "rw" && access !== "ro" && access !== "roa") || (id !== null && typeof id !== "string")) return null;
  const mayWrite = access === "rw";
  if (p === null) return id === null ? { mayWrite } : { mayWrite, namespaces: new Map([[id, "rw"]]) };
  if (!isJsonObject(p)) return null;
  const namespaces = new Map<string, Access>();
  for (const [key, granted] of Object.entries(scopes)) {
    const scope = p[key] ?? {};
    // A scope can also list `tags`. They grant nothing, because no database has any.
    const names = isJsonObject(scope) ? (scope.ns ?? []) : null;
    if (!Array.isArray(names) || !names.every((name) => typeof name === "string")) return null;
    for (const name of names) namespaces.set(name, granted);
  }
  return { mayWrite: true, namespaces };
}
