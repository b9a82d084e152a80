import { assert, databaseIdentity } from "../../base/mod.ts";
import { pragmaRefusal } from "../access/mod.ts";
import { DatabaseConfig, type Heap } from "../bindings/mod.ts";
import { quotedText } from "../words/mod.ts";
import type { ChangeableSettings, ConnectionSettings, SqlConnection } from "./api.ts";
import { canRegisterLike, likePragma, markLikeDeterministic } from "./like-function.ts";
import { autoVacuumPragma, foreignKeysPragma, pragmaRules } from "./pragma-rules.ts";

/** PRAGMAs that don't return what was set. */
const argumentPragmas: ReadonlySet<string> = new Set([autoVacuumPragma, likePragma]);
const secureDeletePragma = "secure_delete";
const settingPattern = /^-?\w{1,20}$/;

interface Owner extends Pick<SqlConnection, "read" | "firstColumn"> {
  readonly heap: Heap;
  readonly database: number;
  readonly hasTableRules: boolean;
  mustRun(sql: string): void;
}

/** The settings of a connection that clients can change by PRAGMAs. */
export class Settings implements ChangeableSettings {
  /** PRAGMAs that SQL has set since the last `reset`, with their arguments. */
  readonly #arguments = new Map<string, string>();
  identity = databaseIdentity(0);
  readonly #owner: Owner;
  #foreignKeys: boolean;
  #areForeignKeysSuspended = false;
  #isSecureDelete = false;

  constructor(owner: Owner, foreignKeys: boolean) {
    this.#owner = owner;
    this.#foreignKeys = foreignKeys;
  }

  get isUntouched(): boolean {
    return this.#arguments.size === 0;
  }

  /** Records a client's PRAGMA for the next `reset`. Returns false instead if it could not take effect now, and must be ignored. */
  admit(pragma: string, argument: string): boolean {
    if (pragma === likePragma && !canRegisterLike(this.#owner.heap, this.#owner.database)) return false;
    this.#arguments.set(pragma, argument);
    return true;
  }

  changed(): ConnectionSettings {
    const settings: Record<string, string> = {};
    for (const [pragma, argument] of this.#arguments) {
      const value = this.#current(pragma) ?? argument;
      if (value !== this.#initial(pragma)) settings[pragma] = value;
    }
    return settings;
  }

  /** Returns undefined if SQLite can't tell the value. */
  #current(pragma: string): string | undefined {
    // A suspension ends with its transaction, so it is not a setting of the connection.
    if (pragma === foreignKeysPragma && this.#areForeignKeysSuspended) return "1";
    return argumentPragmas.has(pragma) ? undefined : this.#owner.firstColumn(`PRAGMA ${pragma}`)[0];
  }

  change(settings: ConnectionSettings): void {
    for (const [pragma, value] of Object.entries(settings)) {
      if (pragmaRules[pragma]?.kind !== "setting" || !settingPattern.test(value)) continue;
      // A client can write any setting into its baton.
      if (this.#owner.hasTableRules && pragmaRefusal(pragma, value) !== null) continue;
      this.#arguments.set(pragma, value);
      this.#setPragma(pragma, value);
    }
  }

  suspendForeignKeys(): void {
    if (this.#owner.firstColumn(`PRAGMA ${foreignKeysPragma}`)[0] === "1") this.#suspendForeignKeys(true);
  }

  resumeForeignKeys(): void {
    if (this.#areForeignKeysSuspended) this.#suspendForeignKeys(false);
  }

  #suspendForeignKeys(areSuspended: boolean): void {
    const { heap, database } = this.#owner;
    heap.exports.sqlite3__wasm_db_config_ip(database, DatabaseConfig.foreignKeys, Number(!areSuspended), 0);
    this.#areForeignKeysSuspended = areSuspended;
  }

  reset(): void {
    this.resumeForeignKeys();
    for (const pragma of this.#arguments.keys()) this.#setPragma(pragma, this.#initial(pragma));
    this.#arguments.clear();
  }

  setForeignKeys(isOn: boolean): void {
    if (isOn === this.#foreignKeys) return;
    this.#foreignKeys = isOn;
    this.#setPragma(foreignKeysPragma, this.#initial(foreignKeysPragma));
  }

  setSecureDelete(isOn: boolean): void {
    if (isOn === this.#isSecureDelete) return;
    this.#isSecureDelete = isOn;
    this.#setPragma(secureDeletePragma, this.#initial(secureDeletePragma));
  }

  setTriggers(areOn: boolean): void {
    this.#owner.heap.exports.sqlite3__wasm_db_config_ip(
      this.#owner.database,
      DatabaseConfig.triggers,
      Number(areOn),
      0,
    );
  }

  #setPragma(pragma: string, value: string): void {
    // The value may come from a client's baton, and an error in trusted SQL ends the thread.
    const sql = `PRAGMA ${pragma}=${quotedText(value)}`;
    // Only this PRAGMA needs the schema. If that can't be read, the client could not set it either.
    // It sets the connection while it is prepared. Running it would also write to the database, as the client's own has already done.
    if (pragma === autoVacuumPragma) void this.#owner.read(`EXPLAIN ${sql}`, () => undefined);
    else this.#owner.mustRun(sql);
    // Only the reset is sure to mean off: SQLite reads spellings such as 0x1 as on.
    if (pragma === likePragma && value === "0") markLikeDeterministic(this.#owner.heap, this.#owner.database);
  }

  /** Returns the value to which `reset` restores the PRAGMA. */
  #initial(pragma: string): string {
    if (pragma === foreignKeysPragma) return this.#foreignKeys ? "1" : "0";
    if (pragma === secureDeletePragma) return this.#isSecureDelete ? "1" : "0";
    if (pragma === autoVacuumPragma) return this.#owner.firstColumn(`PRAGMA ${autoVacuumPragma}`)[0] ?? "0";
    const rule = pragmaRules[pragma];
    assert(rule?.kind === "setting", `PRAGMA ${pragma} is a setting`);
    return rule.initial;
  }
}
