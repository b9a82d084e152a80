import type { Binding, Decision, Permission, TokenFault } from "../../auth/mod.ts";
import { andThen, done, failed, isUnchecked, type Outcome, uncheckedTexts } from "../../base/mod.ts";
import type { Caller } from "../../service/mod.ts";
import { type ApiResponse, textError } from "./answers.ts";
import type { HttpConfig } from "./config.ts";
import type { RouteContext } from "./context.ts";
import { inDatabase, type Parameters } from "./parameters.ts";

/** Checks the permissions of a request, and counts that as one check. */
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

/** The reason why a request may not run. A `Binding`: its user reaches only that database. */
export type Refused = Exclude<Decision, "allow">;

/** Checks the permissions of a request within a database. Returns its parameters: a bound user's name that user's database. */
export function admit(
  { caller, config, parameters }: Asking,
  permissions: readonly Permission[],
): Outcome<Parameters, Refused> | Promise<Outcome<Parameters, Refused>> {
  return andThen(authorize(caller, permissions, config, parameters), (decision) => admitted(decision, parameters));
}

/** Does the same for a decision that was made. */
export function admitted(decision: Decision, parameters: Parameters): Outcome<Parameters, Refused> {
  if (decision === "allow") return done(parameters);
  if (typeof decision === "string" || (parameters.database ?? decision.database) !== decision.database)
    return failed(decision);
  return done(inDatabase(parameters, decision.database, true));
}

export const boundText = ({ database }: Binding): string =>
  `unauthorized: this user reaches only the database ${database}`;

/** Messages for tokens that don't count. */
export const tokenFaults: Readonly<Record<TokenFault | "elsewhere", string>> = {
  invalid:
    "unauthorized: the token is damaged, or not signed with a key of -auth-jwt-key, or its claim db, sub, a, id, p, exp or nbf has an impossible value",
  expired: "unauthorized: the token has expired",
  immature: "unauthorized: the token is not valid yet",
  unsupported: "unauthorized: the token has the claim perm or gid, which this server can't enforce: use db, id or p",
  audience: "unauthorized: the token's claim aud does not include the value of -auth-audience",
  elsewhere: "unauthorized: the token is not valid for this database: name one that its claim id or p lists",
};

/** Returns the answer to a caller who is not allowed to go on. */
export function deniedAnswer(decision: Refused, permissions: readonly Permission[]): ApiResponse {
  if (typeof decision === "object") return textError(401, boundText(decision));
  if (isUnchecked(decision)) return textError(503, uncheckedTexts[decision]);
  if (decision !== "deny") return textError(401, tokenFaults[decision]);
  const needed = permissions.join(" and ");
  return textError(401, `unauthorized: this takes the name and password of a user with the permission ${needed}`);
}
