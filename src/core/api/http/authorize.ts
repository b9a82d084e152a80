import {
  type Binding,
  type Decision,
  type Permission,
  payloadOf,
  secretOf,
  type TokenRejection,
  type WrongDatabase,
  webTokenOf,
} from "../../auth/mod.ts";
import { andThen, done, failed, isUnchecked, type Outcome, uncheckedTexts } from "../../base/mod.ts";
import type { Caller } from "../../service/mod.ts";
import type { HttpConfig } from "./config.ts";
import type { RouteContext } from "./context.ts";
import { inDatabase, type Parameters, withTableRules } from "./parameters.ts";
import { type ApiResponse, textError } from "./responses.ts";

/** Checks a request's permissions, and counts the outcome in `auth_ok` or `auth_fail`. */
export function authorize(
  caller: Caller,
  permissions: readonly Permission[],
  { authorizer, metrics }: HttpConfig,
  { database }: Parameters,
): Decision | Promise<Decision> {
  if (authorizer === null) {
    metrics.http.auth_ok++;
    return "allow";
  }
  return andThen(authorizer(caller, permissions, database), (decision) => {
    if (decision === "allow" || typeof decision === "object") metrics.http.auth_ok++;
    else metrics.http.auth_fail++;
    return decision;
  });
}

/** The parts of a `RouteContext` that decide whether, and in which database, a request runs. */
type Asking = Pick<RouteContext, "caller" | "config" | "parameters">;

/** Why a request is refused. A `Binding` means that the user is bound to another database, or that the route can't enforce it. */
export type Refused = Exclude<Decision, "allow">;

/** Authorizes a request within a database. For a bound user, the returned parameters select that user's database and carry its rules. */
export function admit(
  { caller, config, parameters }: Asking,
  permissions: readonly Permission[],
): Outcome<Parameters, Refused> | Promise<Outcome<Parameters, Refused>> {
  return andThen(authorize(caller, permissions, config, parameters), (decision) => admitted(decision, parameters));
}

/** Like `admit`, for a decision that has already been made. */
export function admitted(decision: Decision, parameters: Parameters): Outcome<Parameters, Refused> {
  if (decision === "allow") return done(parameters);
  if (typeof decision === "string") return failed(decision);
  const { database, tableRules } = decision;
  const limited = tableRules === undefined ? parameters : withTableRules(parameters, tableRules);
  if (database === undefined) return done(limited);
  return (parameters.database ?? database) === database
    ? done(inDatabase(limited, database, true))
    : failed({ database });
}

export const boundText = ({ database, tableRules }: Binding): string =>
  tableRules === undefined
    ? `unauthorized: this user reaches only the database ${database}`
    : "unauthorized: this token is limited to tables and actions, which this route can't enforce: send SQL statements, or use a token without tables";

/** Error messages for rejected tokens. */
export const tokenErrors: Readonly<Record<TokenRejection | WrongDatabase, string>> = {
  invalid:
    "unauthorized: the token is damaged, or not signed with a key of -auth-jwt-key, or its claim db, sub, a, id, p, exp or nbf has an impossible value",
  algorithm:
    "unauthorized: the token's algorithm must be RS256, ES256 or EdDSA for -auth-jwks, and EdDSA for -auth-jwt-key",
  type: "unauthorized: the token's header typ must be JWT or at+jwt: send an access token",
  extension: "unauthorized: the token has the header crit or the claim cnf, which this server can't enforce",
  key: "unauthorized: the token's key (kid) is not among those of -auth-jwks",
  signature: "unauthorized: the token is not signed with a key of -auth-jwks or -auth-jwt-key, or the key is too short",
  issuer: "unauthorized: this node doesn't accept the token's issuer: its claim iss must be the value of -auth-issuer",
  incomplete: "unauthorized: the token needs a string in its claim sub and a number in exp, and nbf must be a number",
  expired: "unauthorized: the token has expired",
  immature: "unauthorized: the token is not valid yet",
  unsupported:
    "unauthorized: the token has a claim that looks like a restriction which this server can't enforce, such as tables, perms, database, expires, perm or gid: use db, id, p, a and exp, or a token from POST /tokens",
  audience: "unauthorized: the token's claim aud does not include the value of -auth-audience",
  elsewhere: "unauthorized: the token is not valid for this database: name one that its claim id or p lists",
  former:
    "unauthorized: the token was issued (iat) before a database of its name was dropped or renamed, so it may belong to a former owner: issue a new one",
  "default-only": "unauthorized: this token reaches only the default database",
};

/** Returns the message for a caller whose credential is a token, or null for any other. */
export function deniedTokenText({ authorization }: Pick<Caller, "authorization">, needed: string): string | null {
  if (secretOf(authorization) !== null)
    return `unauthorized: the token is unknown, expired or withdrawn, or lacks the permission ${needed}`;
  const claims = payloadOf(webTokenOf(authorization) ?? "");
  if (claims === null) return null;
  if (typeof claims.sub !== "string") return `unauthorized: the token's claims don't grant the permission ${needed}`;
  const cure =
    "grant it in a token with that subject (POST /tokens/NAME) or to a user of -auth, and check that no claim restricts it";
  return `unauthorized: the token's subject ${JSON.stringify(claims.sub.slice(0, 512))} lacks the permission ${needed}: ${cure}`;
}

/** Returns the response for a caller who failed authorization. */
export function deniedResponse(decision: Refused, permissions: readonly Permission[], caller?: Caller): ApiResponse {
  if (typeof decision === "object") return textError(401, boundText(decision));
  if (isUnchecked(decision)) return textError(503, uncheckedTexts[decision]);
  if (decision !== "deny") return textError(401, tokenErrors[decision]);
  const needed = permissions.join(" and ");
  const usual = `unauthorized: this takes the name and password of a user with the permission ${needed}`;
  return textError(401, (caller && deniedTokenText(caller, needed)) ?? usual);
}
