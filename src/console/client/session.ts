/** The user of this page and their permissions. */
import { effect, signal } from "@preact/signals";
import { foldCase } from "../../core/sql/words/mod.ts";
import { sendOnce, sendWithRetries, wasDenied } from "./connection.ts";
import type { Credentials } from "./credentials.ts";

export interface Session {
  /** "none": the node requires no login. */
  readonly login: "none" | "needed" | "done";
  /** The first is the one that the node's users most likely have. */
  readonly methods: readonly ("password" | "token")[];
  /** Why the last login no longer works. The page adds "cookie" if the browser has dropped it, and "replaced". */
  readonly ended?: "forgotten" | "expired" | "token" | "password" | "permission" | "cookie" | "replaced";
  readonly user?: string | null;
  readonly permissions?: readonly string[];
  /** The only database that the user reaches. */
  readonly database?: string;
  /** The actions to which a token is limited, by case-folded table name or `*`. */
  readonly tables?: Readonly<Record<string, readonly string[]>>;
  readonly version?: string;
  readonly loopback?: boolean;
  readonly recording_changes?: boolean;
}

const path = "console/session";

/** Null until the node has answered. */
export const session = signal<Session | null>(null);

export const may = (
  permission: "query" | "execute" | "status" | "backup" | "load" | "leader-ops" | "promote" | "demote" | "all",
): boolean => session.value?.permissions?.includes(permission) ?? false;

/** Change streams, imports, schema changes and the list of databases need a permission that is not limited to tables. */
export const mayFully = (permission: "query" | "execute"): boolean => may(permission) && !session.value?.tables;

/** Returns the actions that the user's rules allow on a table, or undefined for a user without rules. */
export function actionsOn(table: string): readonly string[] | undefined {
  const rules = session.value?.tables;
  return rules && ([rules[foldCase(table)], rules["*"]].find(Array.isArray) ?? []);
}

/** A name is not enough to tell logins apart, because the tokens of different tenants may have the same one, or none. */
const identityOf = ({ login, user, database, tables }: Session): string =>
  JSON.stringify([login, user, database, tables]);

/** A login that has ended leads to the login page, even if the node now serves the page as a visitor or as another user. */
export async function loadSession(): Promise<void> {
  const loaded = await sendWithRetries<Session>(path);
  const old = session.peek();
  // Only `logIn` may leave the login page, because it knows whose data the page still holds.
  if (old?.login === "needed") return;
  if (old?.login === "done" && identityOf(loaded) !== identityOf(old)) {
    const ended = loaded.login === "done" ? "replaced" : (loaded.ended ?? "cookie");
    session.value = { login: "needed", methods: loaded.methods, ended };
  } else if (JSON.stringify(loaded) !== JSON.stringify(old)) session.value = loaded;
}

// All tabs share the cookie. After a login in another one, no request is denied, and this page's edits would go to that user's database.
addEventListener("focus", () => {
  if (session.peek()?.login === "done") loadSession().catch(() => undefined);
});

/** The last session in which the page has shown data. */
let shown: Session | null = null;

/** Shows the login page to somebody who has used the console without a login. */
export function askForLogin(): void {
  session.value = { login: "needed", methods: session.peek()?.methods ?? [] };
}

/** Logs in. The page keeps its edits after an expired login, but shows another user nothing of the last one. */
export async function logIn(credentials: Credentials): Promise<void> {
  const begun = await sendOnce<Session>(path, { body: credentials });
  if (shown === null || identityOf(shown) === identityOf(begun)) session.value = begun;
  else location.reload();
}

effect(() => {
  if (session.value?.login !== "needed") shown = session.value;
});

/** Ends the login, and loads the page anew so that none of the user's data stays in it. */
export async function logOut(): Promise<void> {
  await sendOnce(path, { method: "DELETE" });
  location.replace(`./${location.search}`);
}

// A login may have ended. On the login page that is known, and a late answer could undo the next login.
effect(() => {
  if (!wasDenied.value) return;
  const checked = session.peek()?.login === "needed" ? Promise.resolve() : loadSession();
  void checked
    .catch(() => undefined)
    .finally(() => {
      wasDenied.value = false;
    });
});
