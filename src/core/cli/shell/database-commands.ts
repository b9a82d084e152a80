import { databaseNameError, friendlySize, protocolTexts } from "../../base/mod.ts";
import { askJson, type Command, withoutSemicolon } from "./command.ts";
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

export const databases: Command = {
  argument: "[PREFIX]",
  sentence: "List the named databases with their sizes",
  async run(session, prefix) {
    const lines: string[] = [];
    for (let after: string | null = ""; after !== null;) {
      const path: string = `databases?prefix=${encodeURIComponent(prefix)}&after=${after}`;
      const page: ListPage = await askJson(session, "GET", path);
      for (const { name, bytes } of page.databases) lines.push(`${name.padEnd(32)} ${friendlySize(bytes)}\n`);
      after = page.next;
    }
    session.result(lines.join(""));
  },
};
