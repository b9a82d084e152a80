import { isBytes } from "../../base/mod.ts";
import type { Failure } from "../results/mod.ts";
import { type SqlStatement, StorageClass } from "../sqlite/mod.ts";
import type { Parameter } from "./parsed-body.ts";

/** Returns rqlite's error for a statement with too few parameters. */
export const notEnough = (wanted: number, got: number): string =>
  `not enough args to execute query: want ${wanted} got ${got}`;

type NamedValues = ReadonlyMap<string, Parameter>;

const noNames: NamedValues = new Map();
/** For the lists that several statements share, each of which would otherwise search the whole list. */
const sharedLists = new WeakMap<readonly Parameter[], NamedValues>();

/** Of two values with the same name, the later one counts. */
function namedValuesOf(list: readonly Parameter[]): NamedValues {
  let values: Map<string, Parameter> | null = null;
  for (const value of list) {
    if (value.name === null) continue;
    values ??= new Map();
    values.set(value.name, value);
  }
  return values ?? noNames;
}

/**
 * Binds the parameters of one statement in a SQL string, starting at `start` in the list. Named parameters bind by name, also
 * from the rest of the list if the statement's own part lacks the name, and all others by position. Returns an error if a placeholder
 * has no value, except in EXPLAIN, or if a name takes the place of a positional value.
 */
export function bindParameters(statement: SqlStatement, list: readonly Parameter[], start: number): string | null {
  const count = statement.parameterCount;
  if (count === 0) return null;
  const end = Math.min(start + count, list.length);
  const isWhole = end - start === list.length;
  const byName = (isWhole ? null : sharedLists.get(list)) ?? namedValuesOf(list);
  if (!isWhole) sharedLists.set(list, byName);
  if (end - start === count && byName.size === 0) {
    for (let i = start; i < end; i++) bindOne(statement, i - start + 1, list[i]);
    return null;
  }
  const own = list.slice(start, end);
  const ownByName = isWhole ? byName : namedValuesOf(own);
  for (let index = 1; index <= count; index++) {
    const positional = own[index - 1]?.name === null ? own[index - 1] : undefined;
    const name = bareName(statement, index);
    const named = name === null ? undefined : (ownByName.get(name) ?? byName.get(name));
    if (positional !== undefined && named !== undefined)
      return `${placeholderName(statement, index)} has a value both by name and by position`;
    if (positional === undefined && named === undefined && statement.explain === 0) {
      const names = new Set(Array.from({ length: count }, (_, at) => bareName(statement, at + 1)));
      const stray = own.find((value) => isNamed(value) && !names.has(value.name));
      const missing = `${placeholderName(statement, index)} has no value`;
      return stray === undefined ? missing : `no parameter has the name ${JSON.stringify(stray.name)}, and ${missing}`;
    }
    bindOne(statement, index, positional ?? named);
  }
  return null;
}

const placeholderName = (statement: SqlStatement, index: number): string =>
  statement.parameterName(index) ?? `parameter ${index}`;

const isNamed = ({ name }: Parameter): boolean => name !== null;

/** Returns a parameter's name without its prefix character, or null if it has only a position. */
function bareName(statement: SqlStatement, index: number): string | null {
  const prefixed = statement.parameterName(index);
  return prefixed === null || prefixed.startsWith("?") ? null : prefixed.slice(1);
}

/** Binds a value to the parameter `index` (1-based). Without a value, the parameter is NULL. */
function bindOne(statement: SqlStatement, index: number, parameter: Parameter | undefined): void {
  switch (parameter?.class) {
    case StorageClass.integer:
      statement.bindInteger(index, parameter.value);
      break;
    case StorageClass.real:
      statement.bindReal(index, parameter.value);
      break;
    case StorageClass.text:
      statement.bindText(index, parameter.value, parameter.decode);
      break;
    case StorageClass.blob:
      statement.bindBlob(index, parameter.value, parameter.decode);
      break;
    default:
      statement.bindNull(index);
  }
}

const invalid = (message: string): Failure => ({ code: "ARGS_INVALID", message });

/**
 * Binds a Hrana statement's values, which must be all positional or all named. Each value must match a parameter, and
 * each parameter needs a value, except in EXPLAIN.
 */
export function bindHrana(statement: SqlStatement, values: readonly Parameter[]): Failure | null {
  const { parameterCount: count, explain } = statement;
  const named = values.filter(({ name }) => name !== null);
  if (named.length > 0) {
    if (named.length === values.length) return bindByName(statement, named);
    return { code: "ARGS_BOTH_POSITIONAL_AND_NAMED", message: "a statement has both positional and named values" };
  }
  if (values.length > count || (values.length < count && explain === 0))
    return invalid(`the statement got ${values.length} instead of ${count} values`);
  if (values.length < count) statement.clearBindings();
  for (const [place, value] of values.entries()) bindOne(statement, place + 1, value);
  return null;
}

function bindByName(statement: SqlStatement, values: readonly Parameter[]): Failure | null {
  const byName = new Map(values.map((value) => [value.name, value]));
  const unused = new Set(byName.keys());
  statement.clearBindings();
  for (let index = 1; index <= statement.parameterCount; index++) {
    const name = statement.parameterName(index);
    // A value's name may omit the prefix character. An exact match takes precedence.
    const given = name === null || byName.has(name) ? name : name.slice(1);
    const value = byName.get(given);
    if (given === null || value === undefined) {
      if (statement.explain !== 0) continue;
      return invalid(`no value was given for ${placeholderName(statement, index)}`);
    }
    unused.delete(given);
    bindOne(statement, index, value);
  }
  const [stray] = unused;
  return stray === undefined ? null : invalid(`no parameter has the name ${JSON.stringify(stray)}`);
}

const encoder = new TextEncoder();
/** Scratch buffer for a short string until SQLite has copied it. The allocation in `encode` would take longer than the copy. */
const shortText = new Uint8Array(1024);

/** Binds an application's values by position, or the properties of a single object by name. Returns false if they don't match. */
export function bindValues(statement: SqlStatement, values: readonly unknown[]): boolean {
  const { parameterCount: count } = statement;
  const [first] = values;
  if (typeof first === "object" && first !== null && !isBytes(first))
    return values.length === 1 && bindNamed(statement, first as Readonly<Record<string, unknown>>);
  if (values.length !== count) return false;
  for (let index = 1; index <= count; index++) if (!bindValue(statement, index, values[index - 1])) return false;
  return true;
}

/** A key may omit the prefix character. An exact match takes precedence. */
function bindNamed(statement: SqlStatement, values: Readonly<Record<string, unknown>>): boolean {
  const used = new Set<string>();
  for (let index = 1; index <= statement.parameterCount; index++) {
    const name = statement.parameterName(index) ?? "";
    const key = Object.hasOwn(values, name) ? name : name.slice(1);
    if (!Object.hasOwn(values, key) || !bindValue(statement, index, values[key])) return false;
    used.add(key);
  }
  return used.size === Object.keys(values).length;
}

function encoded(value: string): Uint8Array {
  if (value.length * 3 > shortText.length) return encoder.encode(value);
  return shortText.subarray(0, encoder.encodeInto(value, shortText).written);
}

function bindValue(statement: SqlStatement, index: number, value: unknown): boolean {
  switch (typeof value) {
    case "string":
      statement.bindText(index, encoded(value));
      return true;
    case "number":
      if (Number.isSafeInteger(value)) statement.bindInteger(index, value);
      else if (Number.isFinite(value)) statement.bindReal(index, value);
      else return false;
      return true;
    case "bigint":
      if (BigInt.asIntN(64, value) !== value) return false;
      statement.bindInteger(index, value);
      return true;
    case "boolean":
      statement.bindInteger(index, value ? 1 : 0);
      return true;
    default:
      if (value === null) statement.bindNull(index);
      else if (isBytes(value)) statement.bindBlob(index, value);
      else return false;
      return true;
  }
}
