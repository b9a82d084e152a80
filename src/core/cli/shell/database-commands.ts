import { databaseNameError, friendlySize, protocolTexts } from "../../base/mod.ts";
import { askJson, type Command, confirm, unquoted, withoutSemicolon } from "./command.ts";
import { CommandError, type Session } from "./session.ts";

interface ListPage {
  readonly databases: readonly { readonly name: string; readonly bytes: number }[];
  readonly next: string | null;
}

/** Makes a database that of all later statements. Throws CommandError and NoResponseError. */
export async function useDatabase(session: Session, name: string): Promise<void> {
  if (name !== protocolTexts.defaultDatabase) await checkName(session, name);
  session.client.database = name;
}

async function checkName(session: Session, name: string): Promise<void> {
  const fault = databaseNameError(name);
  if (fault !== null) throw new CommandError(fault);
  // A user who may not read the list learns more with the first statement.
  const { status, text } = await session.ask({ method: "GET", path: `databases/${name}` });
  if (status === 404) throw new CommandError(text.trim());
}

export const use: Command = {
  argument: "[NAME]",
  sentence: "Work in a named database; without a name, in the default one",
  async run(session, argument) {
    if (session.script.isInTransaction) throw new CommandError("a transaction is open: COMMIT or ROLLBACK first");
    const name = withoutSemicolon(argument);
    if (name === "") session.client.database = null;
    else await useDatabase(session, name);
  },
};

const usage = "usage: .databases [PREFIX | create NAME [from=NAME [at=TIME]] | drop NAME]";

async function list(session: Session, prefix: string): Promise<void> {
  const lines: string[] = [];
  for (let after: string | null = ""; after !== null;) {
    const path: string = `databases?prefix=${encodeURIComponent(prefix)}&after=${after}`;
    const page: ListPage = await askJson(session, "GET", path);
    for (const { name, bytes } of page.databases) lines.push(`${name.padEnd(32)} ${friendlySize(bytes)}\n`);
    after = page.next;
  }
  session.result(lines.join(""));
}

async function create(session: Session, name: string, options: string): Promise<void> {
  // A time may contain spaces, so it comes last and takes the rest of the line.
  const [match, from, at] = /^(?:from=(\S+)(?: +at=(.+))?)?$/.exec(options) ?? [];
  if (match === undefined) throw new CommandError(usage);
  const query = new URLSearchParams({ ...(from && { from }), ...(at && { at: unquoted(at) }) });
  const past = await askJson<{ at?: string; warning?: string }>(session, "POST", `databases/${name}?${query}`);
  if (past.at !== undefined) session.note(`${name} has the state of ${from} at ${past.at}.`);
  if (past.warning !== undefined) session.note(`Warning: ${past.warning}`);
}

async function drop(session: Session, name: string): Promise<void> {
  await checkName(session, name);
  await confirm(session, `Drop the database ${name}, with all its data and tokens?`);
  await askJson(session, "DELETE", `databases/${name}`);
}

export const databases: Command = {
  argument: "[PREFIX|create|drop …]",
  sentence: "List, create, copy or drop named databases",
  choices: async (_, typed) => (typed.includes(" ") ? [] : ["create", "drop"]),
  async run(session, argument) {
    const [, verb = "", name = "", options = ""] =
      /^(\S*) *(\S*) *(.*)$/s.exec(withoutSemicolon(argument.trim())) ?? [];
    if (verb !== "create" && verb !== "drop") {
      if (name !== "") throw new CommandError(usage);
      return list(session, verb);
    }
    if (name === "" || (verb === "drop" && options !== "")) throw new CommandError(usage);
    if (session.script.isInTransaction) throw new CommandError("a transaction is open: COMMIT or ROLLBACK first");
    const fault = databaseNameError(name);
    if (fault !== null) throw new CommandError(fault);
    return verb === "create" ? create(session, name, options) : drop(session, name);
  },
};
