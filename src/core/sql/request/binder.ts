import { type SqlStatement, StorageClass } from "../sqlite/mod.ts";
import type { Parameter } from "./parsed-body.ts";

/** Returns the statement error for a parameter list that is too short. */
export const notEnough = (wanted: number, got: number): string =>
  `not enough args to execute query: want ${wanted} got ${got}`;

/**
 * Binds the parameters for one statement of a text, which begin at `start` in the list. Named parameters bind by name,
 * also from the rest of the list, and those from the rest win. All others bind by position. Parameters without a value
 * are NULL. Returns an error if a name fits no parameter while a parameter has no value. Probably one of the two is
 * misspelt. `isOnly`: no other statement of the text can have the names.
 */
export function bindParameters(
  statement: SqlStatement,
  list: readonly Parameter[],
  start: number,
  isOnly: boolean,
): string | null {
  const count = statement.parameterCount;
  if (count === 0) return null;
  const end = Math.min(start + count, list.length);
  if (end - start === count && !list.some(isNamed)) {
    for (let i = start; i < end; i++) bindOne(statement, i - start + 1, list[i]);
    return null;
  }
  statement.clearBindings();
  const indexes = namedIndexes(statement);
  const bound = new Set<number>();
  const bind = (parameter: Parameter, position: number): void => {
    for (const index of parameter.name === null ? [position] : (indexes.get(parameter.name) ?? [])) {
      bindOne(statement, index, parameter);
      bound.add(index);
    }
  };
  for (const [at, own] of list.slice(start, end).entries()) bind(own, at + 1);
  for (const [at, other] of list.entries()) if ((at < start || at >= end) && isNamed(other)) bind(other, 0);
  const stray = isOnly && bound.size < count ? list.find(({ name }) => name !== null && !indexes.has(name)) : undefined;
  if (stray === undefined) return null;
  let empty = 1;
  while (bound.has(empty)) empty++;
  const parameter = statement.parameterName(empty) ?? `parameter ${empty}`;
  return `no parameter has the name ${JSON.stringify(stray.name)}, and ${parameter} has no value`;
}

const isNamed = ({ name }: Parameter): boolean => name !== null;

/** Returns the indexes of each name, without its prefix character. */
function namedIndexes(statement: SqlStatement): ReadonlyMap<string, readonly number[]> {
  const indexes = new Map<string, number[]>();
  for (let index = 1; index <= statement.parameterCount; index++) {
    const prefixed = statement.parameterName(index);
    if (prefixed === null || prefixed.startsWith("?")) continue;
    const name = prefixed.slice(1);
    const known = indexes.get(name);
    if (known === undefined) indexes.set(name, [index]);
    else known.push(index);
  }
  return indexes;
}

/** Binds a value to the parameter `index` (1-based). Without a value, the parameter is NULL. */
export function bindOne(statement: SqlStatement, index: number, parameter: Parameter | undefined): void {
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
