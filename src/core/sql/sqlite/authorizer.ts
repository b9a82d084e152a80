import { Action, type Heap, Verdict } from "../bindings/mod.ts";
import { foldCase, quotedText } from "../words/mod.ts";
import { type ConnectionOptions, mayOnlyRead } from "./api.ts";
import type { Settings } from "./connection-settings.ts";
import { type InnerTableGuard, mayLoadContent } from "./inner-tables.ts";
import { type ObservedWrites, savepointTable } from "./observed-writes.ts";
import { mayBeReserved, namedDatabases, ownTableContents } from "./own-tables.ts";
import type { Analyses } from "./parsed-schema.ts";
import { pragmaRules } from "./pragma-rules.ts";
import { rowIdFunction } from "./reserved-row-ids.ts";
import type { SchemaFilter } from "./schema-filter.ts";
import { allowsShortRead, allowsShortWrite } from "./short-statements.ts";
import type { StatementFacts } from "./statement-facts.ts";
import type { TableGuard } from "./table-guard.ts";

export type Role = "writer" | "session" | "reader";

/**
 * Whose SQL is being compiled or run. `internal` may do everything. `nested` has neither a time limit nor an observer, and so must not
 * change users' tables, which could fire their triggers.
 */
type Author = "client" | "internal" | "nested";

interface Owner {
  readonly heap: Heap;
  readonly settings: Settings;
  readonly schemaFilter: SchemaFilter;
  readonly analyses: Analyses;
  readonly observed: ObservedWrites | null;
  readonly attached: ReadonlyMap<string, string>;
  shouldInterrupt(): boolean;
}

/** A connection's authorizer. It refuses what clients may not do, and collects facts about the statement that is being prepared. */
export class Authorizer {
  /** True for the writer. All requests share it, so an object in `temp` would leak into the next request. */
  readonly isWriter: boolean;
  /** True while a VACUUM runs: VACUUM attaches a nameless database of its own. */
  vacuuming = false;
  /** True while statements are prepared that won't run. */
  isDescribing = false;
  /** True for a named database, which may attach others. */
  readonly isNamed: boolean;
  /** True once the authorizer has seen `mayLoadContent`, until the schema is forgotten. */
  mayHaveLoaded = false;
  /** The table of the rewritten INSERT that is being prepared, or null. */
  reservedTable: string | null = null;
  /** It stays set while a statement runs, because SQLite may then compile it again. */
  author: Author = "client";
  /** The authorizer's reason for a refusal. SQLite's own message is only "not authorized". */
  refusal: string | null = null;
  /** True if a PRAGMA may have changed the writer's `temp` database, which all requests share. */
  isTempChanged = false;
  /** See `innerTablePrefixes`. Only short writes use it, and they can't change the schema. Null before the first use. */
  innerPrefixes: readonly string[] | null = null;
  /** Null while a statement runs. The calls then come from a virtual table's module, or repeat what is known. */
  #facts: StatementFacts | null = null;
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

  /** Fills in `facts` while `compile` runs, and returns its result code. */
  collect(facts: StatementFacts, compile: () => number): number {
    const outer = this.#facts;
    this.#facts = facts;
    this.refusal = null;
    if (this.author === "client") this.#owner.analyses.begin();
    this.#owner.schemaFilter.begin();
    try {
      return compile();
    } finally {
      this.#facts = outer;
    }
  }

  /** SQLite's callback. All arguments but the first are pointers, or 0. */
  authorize(action: number, first: number, second: number, database: number, trigger: number): Verdict {
    const { heap } = this.#owner;
    if (this.isNamed && (this.author === "client" || action !== Action.pragma))
      this.mayHaveLoaded ||= mayLoadContent(heap.bytes, action, first);
    if (this.author === "nested" && changesUserTable(heap, action, first))
      return this.#refuse(`table ${heap.string(first)} has a foreign key to an internal table`);
    const tableGuard = this.#tableGuard;
    if (tableGuard.isInspecting) {
      tableGuard.note(action, first, second, trigger);
      return this.#isShort ? this.#authorizeShort(action, first, second, database, trigger) : Verdict.ok;
    }
    this.#facts?.tableUse?.note(heap, action, first);
    if (this.author !== "client") return Verdict.ok;
    const refusal = tableGuard.rights && tableGuard.refusal(tableGuard.rights, action, first, second);
    return refusal === null ? this.#authorizeClient(action, first, second, database, trigger) : this.#refuse(refusal);
  }

  #authorizeClient(action: number, first: number, second: number, database: number, trigger: number): Verdict {
    const { heap } = this.#owner;
    const facts = this.#facts;
    if (facts !== null)
      facts.searchesRows ||= action === Action.select || action === Action.update || action === Action.delete;
    if (facts !== null && action === Action.insert && trigger === 0) facts.insertsRows = true;
    if (facts !== null && isChange(action) && this.#owner.attached.size > 0)
      facts.writtenAlias ??= heap.stringOrNull(database);
    this.#owner.schemaFilter.note(facts, action, first, database);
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
    if (action === Action.analyze && this.#owner.analyses.isForbidden) return this.#refuse(mayOnlyRead);
    this.#owner.analyses.note(action, first, database);
    const facts = this.#facts;
    if (facts !== null) {
      this.#innerGuard.note(facts, action, first, second);
      facts.writesTemporary ||= this.#role === "session" && insertsIntoTemp(heap, action, database);
      facts.callsChanges ||= action === Action.call && heap.string(second) === "changes";
      facts.rebuildsTable ||= action === Action.insert && trigger === 0 && isRebuiltTable(heap, first);
      facts.checksIntegrity ||= isIntegrityCheck(heap, action, first);
    }
    if (action === Action.pragma) {
      this.isTempChanged ||= this.isWriter && heap.stringOrNull(database)?.toLowerCase() === "temp";
      return this.#authorizePragma(
        heap.string(first).toLowerCase(),
        heap.stringOrNull(second),
        heap.stringOrNull(database),
      );
    }
    const refusal = actionRefusal(heap, this, action, first, database);
    return refusal === null ? Verdict.ok : this.#refuse(refusal);
  }

  #authorizePragma(name: string, argument: string | null, database: string | null): Verdict {
    const rule = pragmaRules[name];
    if (this.#facts !== null) {
      this.#facts.answer ??= pragmaAnswer(name, argument, database, this.isDescribing);
      this.#facts.setsPragma ||= rule?.kind === "setting" && argument !== null;
    }
    if (rule?.kind === "refused") return this.#refuse(`PRAGMA ${name} is not supported: ${rule.why}`);
    // A table-valued function such as `pragma_journal_mode` reads the value itself.
    if (argument === null) return Verdict.ok;
    if (rule?.kind === "reading") return this.#refuse(`PRAGMA ${name} can't be set: ${rule.why}`);
    // SQLite applies a setting while it prepares the PRAGMA, and not every effect of that can be undone.
    if (rule?.kind === "setting")
      return !this.isDescribing && this.#owner.settings.admit(name, argument) ? Verdict.ok : Verdict.ignore;
    return rule?.kind === "fixed" || rule?.kind === "constant" ? Verdict.ignore : Verdict.ok;
  }

  #refuse(why: string): Verdict {
    this.refusal ??= why;
    return Verdict.deny;
  }
}

/** Returns the query that runs in place of a PRAGMA, or null. */
function pragmaAnswer(
  name: string,
  argument: string | null,
  database: string | null,
  isDescribing: boolean,
): string | null {
  const rule = pragmaRules[name];
  if (rule?.kind === "constant") return `SELECT '${rule.value}' AS ${name}`;
  const isIgnored = rule?.kind === "fixed" || (rule?.kind === "setting" && isDescribing);
  if (isIgnored && rule.returnsValue && argument !== null) return `PRAGMA ${name}`;
  if (name !== "table_list") return null;
  const table = argument === null ? "" : quotedText(argument);
  const where = database === null ? "" : `WHERE schema = ${quotedText(database)} COLLATE NOCASE`;
  // A PRAGMA's columns belong to no table, and neither do these expressions.
  const columns = ["schema", "name", "type", "ncol", "wr", "strict"].map((column) => `+${column} AS ${column}`);
  return `SELECT ${columns} FROM pragma_table_list(${table}) ${where}`;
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
