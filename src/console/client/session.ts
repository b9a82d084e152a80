/** The user of this page and their permissions. */
import { effect, signal } from "@preact/signals";
import { foldCase } from "../../core/sql/words/mod.ts";
import { sendOnce, sendWithRetries, wasDenied } from "./connection.ts";

export interface Session {
  /** "none": the node requires no login. */
  readonly login: "none" | "needed" | "done";
  readonly methods: readonly ("password" | "token")[];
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

type Credentials = { readonly user: string; readonly password: string } | { readonly token: string };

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

export async function loadSession(): Promise<void> {
  const loaded = await sendWithRetries<Session>(path);
  if (JSON.stringify(loaded) !== JSON.stringify(session.peek())) session.value = loaded;
}

/** The last session in which the page has shown data. */
let shown: Session | null = null;

/** Shows the login page to somebody who has used the console without a login. */
export function askForLogin(): void {
  session.value = { login: "needed", methods: session.peek()?.methods ?? [] };
}

/** Logs in. The page keeps its edits after an expired login, but shows another user nothing of the last one. */
export async function logIn(credentials: Credentials): Promise<void> {
  const begun = await sendOnce<Session>(path, { body: credentials });
  if (shown === null || (shown.login === "done" && shown.user === begun.user)) session.value = begun;
  else location.reload();
}

effect(() => {
  if (session.value?.login !== "needed") shown = session.value;
});

/** Ends the login, and loads the page anew so that none of the user's data stays in it. */
export async function logOut(): Promise<void> {
  await sendOnce(path, { method: "DELETE" });
  location.replace("./");
}

// A login may have expired.
effect(() => {
  if (!wasDenied.value) return;
  void loadSession()
    .catch(() => undefined)
    .finally(() => {
      wasDenied.value = false;
    });
});
