import { protocolTexts } from "../../base/mod.ts";
import type { TransactionStore } from "../bindings/mod.ts";
import { quotedName } from "../words/mod.ts";
import type { ConnectionOptions, SqlConnection } from "./api.ts";

/** SQLite's own limit. */
export const attachedMax = 10;
const decoder = new TextDecoder();

/** The databases that a client has attached to a connection. */
export class Attachments {
  readonly #connection: Pick<SqlConnection, "read" | "run">;
  readonly #attach: ConnectionOptions["attach"];
  /** Names of the databases, by their aliases. */
  #names = new Map<string, string>();

  constructor(connection: Pick<SqlConnection, "read" | "run">, attach: ConnectionOptions["attach"]) {
    this.#connection = connection;
    this.#attach = attach;
  }

  get names(): ReadonlyMap<string, string> {
    return this.#names;
  }

  /** Returns the pages for an ATTACH, or an error message. Attaching a database twice would corrupt it through two page caches. */
  open(name: string): TransactionStore | string {
    if ([...this.#names.values()].includes(name)) return `database ${name} is already attached`;
    return this.#attach?.(name) ?? `${protocolTexts.noSuchDatabase}: ${name}`;
  }

  /** Called after an ATTACH or DETACH. Returns false if memory is exhausted. */
  update(): boolean {
    const before = this.#names;
    const names = new Map<string, string>();
    const read = this.#connection.read("PRAGMA database_list", (row) => {
      if (row.columnNumber(0) > 1) names.set(decoder.decode(row.columnBytes(1)), decoder.decode(row.columnBytes(2)));
    });
    this.#names = names;
    // With file journals, SQLite would link the databases by a super-journal, and could not roll back once that is closed.
    const added = [...names.keys()].filter((alias) => !before.has(alias));
    return (
      read.ok && added.every((alias) => this.#connection.run(`PRAGMA ${quotedName(alias)}.journal_mode=MEMORY`).ok)
    );
  }

  /** Only allowed outside of transactions. Returns false if a database stays attached. */
  detachAll(): boolean {
    if (this.#names.size === 0) return true;
    return [...this.#names.keys()].every((alias) => this.#connection.run(`DETACH ${quotedName(alias)}`).ok);
  }
}
