import type { Decision, Permission } from "../../auth/mod.ts";
import type { CallArguments, CallName } from "../../peers/wire/mod.ts";

type Needs = { readonly [N in CallName]: (args: CallArguments[N]) => readonly Permission[] };

/** Permissions for each call, as for the same request over HTTP. `isForMembers` checks calls of members. */
const needs: Needs = {
  "node-meta": () => [],
  "node-state": () => [],
  abilities: () => [],
  heartbeat: () => [],
  "disk-room": () => [],
  "database-room": () => [],
  "keep-capturing": () => [],
  "use-databases": () => [],
  erased: () => [],
  identity: () => [],
  "read-index": () => ["query"],
  statements: ({ endpoint }) => forStatements(endpoint),
  pipeline: ({ endpoint }) => forStatements(endpoint),
  databases: ({ endpoint, format }) => (format === "databases" ? ["all"] : forStatements(endpoint)),
  backup: () => ["backup"],
  load: () => ["load"],
  remove: () => ["remove"],
  stepdown: () => ["leader-ops"],
  join: ({ voter }) => [voter ? "join" : "join-read-only"],
  notify: () => ["join"],
  "snapshot-describe": () => [],
  "snapshot-ask": () => [],
  "image-ask": () => [],
  rows: () => [],
};

function forStatements(endpoint: CallArguments["statements"]["endpoint"]): readonly Permission[] {
  switch (endpoint) {
    case "query":
      return ["query"];
    case "request":
      return ["query", "execute"];
    default:
      return ["execute"];
  }
}

export const permissionsFor = <N extends CallName>(name: N, args: CallArguments[N]): readonly Permission[] =>
  needs[name](args);

/** Returns the named database in which a call runs, or null. */
export function databaseOf(args: CallArguments[CallName]): string | null {
  if ("terms" in args) return args.terms.options.database ?? null;
  return "database" in args ? (args.database ?? null) : null;
}

/** Returns whether a decision allows a call. A bound user's call must stay within that user's database. */
export function isAllowed(decision: Decision, name: CallName, args: CallArguments[CallName]): boolean {
  if (decision === "allow") return true;
  // An index tells nothing of any database.
  if (name === "read-index") return decision === "elsewhere" || typeof decision === "object";
  if (typeof decision === "string" || databaseOf(args) !== decision.database) return false;
  return !("terms" in args) || (args.format !== "databases" && args.terms.options.isConfined === true);
}
