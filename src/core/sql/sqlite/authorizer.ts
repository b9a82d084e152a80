import { foldCase, quotedText } from "../words/mod.ts";
import { type ConnectionOptions, mayOnlyRead } from "./api.ts";
import { Action, Verdict } from "./codes.ts";
import type { Settings } from "./connection-settings.ts";
import type { Heap } from "./heap.ts";
import { type InnerTableGuard, mayLoadContent } from "./inner-tables.ts";
import { type ObservedWrites, savepointTable } from "./observed-writes.ts";
import { mayBeReserved, namedDatabases, ownTableContents } from "./own-tables.ts";
import type { Analyses } from "./parsed-schema.ts";
import { pragmaRules } from "./pragma-rules.ts";
import { rowIdFunction } from "./reserved-row-ids.ts";
import type { SchemaFilter } from "./schema-filter.ts";
import { allowsShortRead, allowsShortWrite } from "./short-statements.ts";
import type { TableGuard } from "./table-guard.ts";

export type Role = "writer" | "session" | "reader";

interface Owner {
  readonly heap: Heap;
  readonly settings: Settings;
  readonly schemaFilter: SchemaFilter;
  readonly analyses: Analyses;
  readonly observed: ObservedWrites | null;
  shouldInterrupt(): boolean;
}

/** A connection's authorizer. It refuses what clients may not do, and collects facts about the statement that is being prepared. */
export class Authorizer {
  /** True for the writer. All requests share it, so an object in `temp` would leak into the next request. */
  readonly isWriter: boolean;
  /** True while a VACUUM runs: VACUUM attaches a nameless database of its own. */
  vacuuming = false;
  /** True for a named database, which may attach others. */
  readonly isNamed: boolean;
  /** True once the authorizer has seen `mayLoadContent`, until the schema is forgotten. */
  mayHaveLoaded = false;
  /** The table of the rewritten INSERT that is being prepared, or null. */
  reservedTable: string | null = null;
  /** True while internal SQL is running, for which the authorizer allows everything. */
  trusted = false;
  /** True during `runNested`, which has neither a time limit nor an observer, and so must not fire users' triggers. */
  isNested = false;
  /** The authorizer's reason for a refusal. SQLite's own message is only "not authorized". */
  refusal: string | null = null;
  /** True if the statement being prepared sets a PRAGMA of the connection. */
  setsPragma = false;
  searchesRows = false;
  checksIntegrity = false;
  callsChanges = false;
  rebuildsTable = false;
  /** Set when a session prepares the creation of a temporary object, which the writer would refuse. */
  createsTemporary = false;
  /** True if a PRAGMA may have changed the writer's `temp` database, which all requests share. */
  isTempChanged = false;
  /** A query to run in place of the PRAGMA being prepared, which the authorizer has turned into a no-op. Null for none. */
  answer: string | null = null;
  /** See `innerTablePrefixes`. Only short writes use it, and they can't change the schema. Null before the first use. */
  innerPrefixes: readonly string[] | null = null;
  readonly #owner: Owner;
  readonly #role: Role;
  readonly #isShort: boolean;
  readonly #innerGuard: InnerTableGuard;
  readonly #tableGuard: TableGuard;

  constructor(
    owner: Owner,
    role: Role,
    options: ConnectionOptions,
    innerGuard: InnerTableGuard,
    tableGuard: TableGuard,
  ) {
    this.isWriter = role === "writer";
    this.isNamed = options.attach !== undefined;
    this.#owner = owner;
    this.#role = role;
    this.#isShort = options.isShort === true;
    this.#innerGuard = innerGuard;
    this.#tableGuard = tableGuard;
  }

  /** Call before a statement is prepared. */
  begin(): void {
    this.refusal = this.answer = null;
    this.setsPragma = this.searchesRows = this.checksIntegrity = this.callsChanges = this.rebuildsTable = false;
    this.#innerGuard.begin();
    if (!this.trusted) this.#owner.analyses.begin();
    this.#owner.schemaFilter.begin();
  }

  /** SQLite's callback. All arguments but the first are pointers, or 0. */
  authorize(action: number, first: number, second: number, database: number, trigger: number): Verdict {
    const { heap } = this.#owner;
    if (this.isNamed && !(this.trusted && action === Action.pragma))
      this.mayHaveLoaded ||= mayLoadContent(heap.bytes, action, first);
    if (this.isNested && changesUserTable(heap, action, first))
      return this.#refuse(`table ${heap.string(first)} has a foreign key to an internal table`);
    const tableGuard = this.#tableGuard;
    if (tableGuard.isInspecting) {
      tableGuard.note(action, first, second, trigger);
      return this.#isShort ? this.#authorizeShort(action, first, second, database, trigger) : Verdict.ok;
    }
    if (this.trusted) return Verdict.ok;
    const refusal = tableGuard.rights && tableGuard.refusal(tableGuard.rights, action, first, second);
    return refusal === null ? this.#authorizeClient(action, first, second, database, trigger) : this.#refuse(refusal);
  }

  #authorizeClient(action: number, first: number, second: number, database: number, trigger: number): Verdict {
    const { heap } = this.#owner;
    this.searchesRows ||= action === Action.select || action === Action.update || action === Action.delete;
    this.#owner.schemaFilter.note(action, first, database);
    if (this.#owner.observed?.hides(first) === true) return this.#refuse(`no such table: ${savepointTable}`);
    const ownTable = ownTableRefusal(heap, this, action, first);
    if (ownTable !== null) return this.#refuse(ownTable);
    if (this.reservedTable !== null && action === Action.insert) {
      // The sequence belongs to the table in `main`, and a trigger that inserts into that table could take the statement's own IDs.
      const isSameName = foldCase(heap.string(first)) === this.reservedTable;
      if (isSameName && (trigger !== 0 || heap.string(database) !== "main")) return Verdict.deny;
    }
    return this.#isShort
      ? this.#authorizeShort(action, first, second, database, trigger)
      : this.#authorizeOrdinary(action, first, second, database, trigger);
  }

  #authorizeShort(action: number, first: number, second: number, database: number, trigger: number): Verdict {
    const { heap } = this.#owner;
    // This is the only interrupt check while a statement is prepared, and foreign key actions can add any number of statements.
    if (this.#owner.shouldInterrupt()) return Verdict.deny;
    const name = (): string => heap.stringOrNull(action === Action.call ? second : first) ?? "";
    const isAllowed =
      this.#role !== "reader"
        ? trigger === 0 &&
          allowsShortWrite(action, name, () => heap.stringOrNull(database), this.innerPrefixes ?? everyPrefix)
        : allowsShortRead(action, name);
    return isAllowed || (action === Action.call && name() === rowIdFunction) ? Verdict.ok : Verdict.deny;
  }

  #authorizeOrdinary(action: number, first: number, second: number, database: number, trigger: number): Verdict {
    const { heap } = this.#owner;
    this.#innerGuard.note(action, first, second);
    if (action === Action.analyze && this.#owner.analyses.isForbidden) return this.#refuse(mayOnlyRead);
    this.#owner.analyses.note(action, first, database);
    this.createsTemporary ||= this.#role === "session" && insertsIntoTemp(heap, action, database);
    this.callsChanges ||= action === Action.call && heap.string(second) === "changes";
    this.rebuildsTable ||= action === Action.insert && trigger === 0 && isRebuiltTable(heap, first);
    this.checksIntegrity ||= isIntegrityCheck(heap, action, first);
    if (action === Action.pragma) {
      this.isTempChanged ||= this.isWriter && heap.stringOrNull(database)?.toLowerCase() === "temp";
      return this.#authorizePragma(heap.string(first).toLowerCase(), second, database);
    }
    const refusal = actionRefusal(heap, this, action, first, database);
    return refusal === null ? Verdict.ok : this.#refuse(refusal);
  }

  /** `argument` and `database` are pointers, or 0. */
  #authorizePragma(name: string, argument: number, database: number): Verdict {
    if (name === "table_list") {
      const table = argument === 0 ? "" : quotedText(this.#owner.heap.string(argument));
      const where =
        database === 0 ? "" : `WHERE schema = ${quotedText(this.#owner.heap.string(database))} COLLATE NOCASE`;
      // A PRAGMA's columns belong to no table, and neither do these expressions.
      const columns = ["schema", "name", "type", "ncol", "wr", "strict"].map((column) => `+${column} AS ${column}`);
      this.answer = `SELECT ${columns} FROM pragma_table_list(${table}) ${where}`;
    }
    const rule = pragmaRules[name];
    if (rule?.kind === "refused") return this.#refuse(`PRAGMA ${name} is not supported: ${rule.why}`);
    if (rule?.kind === "constant") this.answer = `SELECT '${rule.value}' AS ${name}`;
    // A table-valued function such as `pragma_journal_mode` reads the value itself.
    if (argument === 0) return Verdict.ok;
    if (rule?.kind === "reading") return this.#refuse(`PRAGMA ${name} can't be set: ${rule.why}`);
    if (rule?.kind === "fixed" && rule.returnsValue) this.answer = `PRAGMA ${name}`;
    if (rule?.kind === "setting") {
      this.#owner.settings.arguments.set(name, this.#owner.heap.string(argument));
      this.setsPragma = true;
    }
    return rule?.kind === "fixed" || rule?.kind === "constant" ? Verdict.ignore : Verdict.ok;
  }

  #refuse(why: string): Verdict {
    this.refusal ??= why;
    return Verdict.deny;
  }
}

/** Prefixes that match every name. */
const everyPrefix = [""];

const integrityChecks = new Set(["integrity_check", "quick_check", "pragma_integrity_check", "pragma_quick_check"]);
const lowerCaseP = 0x70;
const lowerCaseT = 0x74;

/** Returns whether an authorizer call announces an integrity check, as a PRAGMA or as a table. `name` is a pointer. */
function isIntegrityCheck(heap: Heap, action: number, name: number): boolean {
  const mayBeOne =
    action === Action.pragma || (action === Action.read && ((heap.bytes[name] ?? 0) | 0x20) === lowerCaseP);
  return mayBeOne && integrityChecks.has(heap.string(name).toLowerCase());
}

const temporaryRefused =
  "temporary objects are not supported: all writes share one connection, and it keeps nothing between requests";
const inDefaultDatabase = "in the default database: only named databases can attach each other";

const isChange = (action: number): boolean =>
  action === Action.insert || action === Action.update || action === Action.delete;

/** Returns the refusal of a client's write to one of quolite's tables, or null. `table` points to a name. */
function ownTableRefusal(heap: Heap, context: Authorizer, action: number, table: number): string | null {
  if (context.vacuuming || !isChange(action) || !mayBeReserved(heap, table)) return null;
  const contents = ownTableContents.get(heap.string(table));
  if (contents === undefined || (context.isNamed && contents === namedDatabases)) return null;
  return `table ${heap.string(table)} may not be modified: it holds ${contents}`;
}

/** Returns whether an action writes to a user's table, as a foreign key that refers to one of quolite's tables would. */
const changesUserTable = (heap: Heap, action: number, table: number): boolean =>
  isChange(action) && !heap.string(table).startsWith("sqlite_");

const underscore = 0x5f;

/** Returns whether the name at a pointer is one that drizzle-kit gives to a table's new version. */
const isRebuiltTable = (heap: Heap, name: number): boolean =>
  heap.bytes[name] === underscore && foldCase(heap.string(name)).startsWith("__new_");

/** Returns why SQL may not attach a database, or null. `name` is null unless the SQL gives it as a literal. */
function attachRefusal({ vacuuming, isNamed }: Authorizer, name: string | null): string | null {
  if (vacuuming) return name ? "VACUUM INTO is not supported: SQL can't write files; use /db/backup instead" : null;
  if (!isNamed) return `ATTACH is not supported ${inDefaultDatabase}`;
  // SQLite treats other names specially, such as `:memory:`, `file:…` and the empty name.
  return /^[\w-]+$/.test(name ?? "")
    ? null
    : "ATTACH needs the name of a database as a literal, as in ATTACH 'acme' AS acme";
}

/**
 * Returns the reason why SQL may not perform an action, or null. The meaning of the pointer `first` depends on the action
 * (sqlite.org/c3ref/set_authorizer.html). `database` points to "main" or "temp", or is 0.
 */
function actionRefusal(
  heap: Heap,
  context: Authorizer,
  action: number,
  first: number,
  database: number,
): string | null {
  if (action === Action.attach) return attachRefusal(context, heap.stringOrNull(first));
  if (action === Action.detach) return context.isNamed ? null : `DETACH is not supported ${inDefaultDatabase}`;
  return context.isWriter && insertsIntoTemp(heap, action, database) ? temporaryRefused : null;
}

/** Creating any object in `temp` inserts a row into temp's schema table. */
const insertsIntoTemp = (heap: Heap, action: number, database: number): boolean =>
  action === Action.insert && heap.bytes[database] === lowerCaseT && heap.stringOrNull(database) === "temp";
