import { databaseNameError, friendlySize, protocolTexts } from "../../base/mod.ts";
import type { Command } from "./command.ts";
import { CommandError, type Session } from "./session.ts";

interface ListPage {
  readonly databases: readonly { readonly name: string; readonly bytes: number }[];
  readonly next: string | null;
}

const tooOld = "the node runs a version of quolite without named databases";

/** Makes a database that of all later statements. Throws CommandError and NoResponseError. */
export async function useDatabase(session: Session, name: string): Promise<void> {
  if (name !== protocolTexts.defaultDatabase) await checkName(session, name);
  session.client.database = name;
}

async function checkName(session: Session, name: string): Promise<void> {
  const fault = databaseNameError(name);
  if (fault !== null) throw new CommandError(fault);
  // An older node would ignore the name. A user who may not read the list learns more with the first statement.
  const { status, text } = await session.ask({ method: "GET", path: `databases/${name}` });
  if (status === 404) throw new CommandError(text.trim() || tooOld);
}

export const use: Command = {
  argument: "[NAME]",
  sentence: "Work in a named database; without a name, in the default one",
  async run(session, argument) {
    if (session.script.isInTransaction) throw new CommandError("a transaction is open: COMMIT or ROLLBACK first");
    // People type the semicolon of MySQL's `USE name;`.
    const name = argument.replace(/\s*;$/, "");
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
      const { status, line, text } = await session.ask({ method: "GET", path });
      if (status !== 200)
        throw new CommandError(status === 404 ? tooOld : `server responded with ${line}: ${text.trim()}`);
      const page: ListPage = JSON.parse(text);
      for (const { name, bytes } of page.databases) lines.push(`${name.padEnd(32)} ${friendlySize(bytes)}\n`);
      after = page.next;
    }
    session.result(lines.join(""));
  },
};
