import { tokenPermissions } from "../../auth/mod.ts";
import { isJsonObject, parseJson } from "../../base/mod.ts";
import type { TokenOverHttp } from "../../client/mod.ts";
import { askJson, type Command } from "./command.ts";
import { CommandError, type Session } from "./session.ts";

const usage =
  "usage: .tokens [list [DATABASE] | create NAME PERM,… [tables=JSON] [db=NAME] [expires=720h] [subject=TEXT] | update NAME [perms=PERM,…] [tables=JSON] [expires=720h] | rotate NAME OVERLAP | drop NAME]";

/** The JSON of `tables` may contain spaces. */
const wordPattern = /tables=\{(?:"(?:[^"\\]|\\.)*"|[^"}])*\}\S*|\S+/g;

function lineOf({ name, perms, tables, db, expires, subject, overlap_ends, seen, invalid }: TokenOverHttp): string {
  const options = Object.entries({
    tables: tables === undefined ? null : JSON.stringify(tables),
    db,
    expires,
    subject,
    overlap_ends: overlap_ends ?? null,
    seen: seen?.connected ? "now" : (seen?.at ?? null),
    pending: seen?.outbox_pending || null,
    rejected: seen?.outbox_rejected || null,
  }).flatMap((entry) => (entry[1] === null ? [] : entry.join("=")));
  return `${[name.padEnd(32), perms.join(), ...options, ...(invalid ? ["invalid"] : [])].join(" ")}\n`;
}

function optionsOf(words: readonly string[], known: readonly string[]): object {
  const options: Record<string, unknown> = {};
  for (const word of words) {
    const [, name = "", value = ""] = /^(\w+)=(.+)/s.exec(word) ?? [];
    // A repeated option would silently replace the first one's restriction.
    if (!known.includes(name) || name in options) throw new CommandError(usage);
    if (name === "tables") options[name] = tablesOf(value);
    else options[name] = name === "perms" ? value.split(",") : value;
  }
  return options;
}

function tablesOf(text: string): unknown {
  const parsed = parseJson(text);
  if (parsed.ok && isJsonObject(parsed.value)) return parsed.value;
  throw new CommandError(`expected JSON, as in tables={"readings":["insert"]}, found ${text}`);
}

async function list(session: Session, db: string): Promise<void> {
  let text = "";
  for (let after: string | null = ""; after !== null;) {
    const path = `tokens?${new URLSearchParams({ after, ...(db !== "" && { db }) })}`;
    const page: { tokens: TokenOverHttp[]; next: string | null } = await askJson(session, "GET", path);
    text += page.tokens.map(lineOf).join("");
    after = page.next;
  }
  session.result(text);
}

function requestOf(
  verb: string,
  name: string,
  words: readonly string[],
  db: string | undefined,
): { readonly method: "POST" | "PATCH" | "DELETE"; readonly body?: object } {
  const [first, ...rest] = words;
  if (verb === "drop" && name !== "" && first === undefined) return { method: "DELETE" };
  if (first === undefined) throw new CommandError(usage);
  if (verb === "update") return { method: "PATCH", body: optionsOf(words, ["perms", "tables", "expires"]) };
  if (verb === "rotate") return { method: "PATCH", body: { rotate: first, ...optionsOf(rest, ["expires"]) } };
  if (verb !== "create") throw new CommandError(usage);
  // Somebody who works in a named database would not expect a token for all databases.
  return {
    method: "POST",
    body: { perms: first.split(","), db, ...optionsOf(rest, ["tables", "db", "expires", "subject"]) },
  };
}

export const tokens: Command = {
  argument: "[list|create|update|rotate|drop …]",
  sentence: "Manage the cluster's tokens",
  async choices(_, typed) {
    if (!typed.includes(" ")) return ["list", "create", "update", "rotate", "drop"];
    const earlier = /^create +\S+ +((?:\S*,)?)[^\s,]*$/.exec(typed)?.[1];
    return earlier === undefined ? [] : tokenPermissions.map((permission) => earlier + permission);
  },
  async run(session, argument) {
    const [verb = "list", name = "", ...words] = argument.match(wordPattern) ?? [];
    if (verb === "list" && words.length === 0) return list(session, name);
    const db = session.client.database ?? undefined;
    const { method, body } = requestOf(verb, name, words, db);
    const query = db && method !== "POST" ? `?${new URLSearchParams({ db })}` : "";
    const { secret } = await askJson<{ secret?: string }>(
      session,
      method,
      `tokens/${encodeURIComponent(name)}${query}`,
      body,
    );
    if (secret !== undefined) session.result(`${secret}\n`);
  },
};
