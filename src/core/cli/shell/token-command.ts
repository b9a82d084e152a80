import { tokenPermissions } from "../../auth/mod.ts";
import { isJsonObject, parseJson } from "../../base/mod.ts";
import type { TokenInfo } from "../../client/mod.ts";
import { askJson, type Command } from "./command.ts";
import { CommandError, type Session } from "./session.ts";

const usage =
  "usage: .tokens [list [DATABASE] | create NAME PERM,… [tables=JSON] [db=NAME] [expires=720h] [subject=TEXT] | drop NAME]";

/** The JSON of `tables` may contain spaces. */
const wordPattern = /tables=\{(?:"(?:[^"\\]|\\.)*"|[^"}])*\}\S*|\S+/g;

function lineOf({ name, perms, tables, db, expires, subject, invalid }: TokenInfo): string {
  const options = Object.entries({
    tables: tables === undefined ? null : JSON.stringify(tables),
    db,
    expires,
    subject,
  }).flatMap((entry) => (entry[1] === null ? [] : entry.join("=")));
  return `${[name.padEnd(32), perms.join(), ...options, ...(invalid ? ["invalid"] : [])].join(" ")}\n`;
}

function optionsOf(words: readonly string[]): object {
  const options: Record<string, unknown> = {};
  for (const word of words) {
    const [, name, value = ""] = /^(tables|db|expires|subject)=(.+)/s.exec(word) ?? [];
    // A repeated option would silently replace the first one's restriction.
    if (name === undefined || name in options) throw new CommandError(usage);
    options[name] = name === "tables" ? tablesOf(value) : value;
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
    const page: { tokens: TokenInfo[]; next: string | null } = await askJson(session, "GET", path);
    text += page.tokens.map(lineOf).join("");
    after = page.next;
  }
  session.result(text);
}

export const tokens: Command = {
  argument: "[list|create|drop …]",
  sentence: "List, create or withdraw the cluster's tokens",
  async choices(_, typed) {
    if (!typed.includes(" ")) return ["list", "create", "drop"];
    const earlier = /^create +\S+ +((?:\S*,)?)[^\s,]*$/.exec(typed)?.[1];
    return earlier === undefined ? [] : tokenPermissions.map((permission) => earlier + permission);
  },
  async run(session, argument) {
    const [verb = "list", name = "", perms, ...words] = argument.match(wordPattern) ?? [];
    const path = `tokens/${encodeURIComponent(name)}`;
    if (verb === "list" && perms === undefined) return list(session, name);
    const db = session.client.database ?? undefined;
    if (verb === "drop" && name !== "" && perms === undefined)
      return askJson(session, "DELETE", db ? `${path}?${new URLSearchParams({ db })}` : path);
    if (verb !== "create" || perms === undefined) throw new CommandError(usage);
    // Somebody who works in a named database would not expect a token for all databases.
    const given = { perms: perms.split(","), db, ...optionsOf(words) };
    const { secret } = await askJson<{ secret?: string }>(session, "POST", path, given);
    if (secret !== undefined) session.result(`${secret}\n`);
  },
};
