/** Takes the steps of a command that copies a named database. `storage/databases/clean-copies.ts` explains why there are steps. */
import { done, type Outcome, present } from "../../base/mod.ts";
import type { DatabaseCommand } from "../../sql/request/mod.ts";
import { type RunResult, refusal } from "../../sql/results/mod.ts";
import {
  answered,
  beginCleanCopy,
  type CleanCopy,
  continueCleanCopy,
  createFromClean,
  findCleanCopy,
  type NamedConnection,
  needsCleaning,
} from "../databases/mod.ts";
import type { PagesOpener } from "./named-leases.ts";

/** A step usually takes milliseconds, but one that merges an index reads on for as long as it finds only deleted words. */
const stepMsMax = 60_000;

export interface CommandEnd {
  readonly result: RunResult;
  /** False if the command has only taken a step, and has to be sent again. */
  readonly isComplete: boolean;
}

/** Returns null for a command that needs no cleaning, or will be refused. Without `after`, it takes all steps at once. */
export function copyCleanly(named: NamedConnection, command: DatabaseCommand, opener: PagesOpener): CommandEnd | null {
  if (command.type !== "create" || command.from === undefined) return null;
  const { rows } = named;
  const { from, after } = command;
  const source = rows.find(from);
  if (source === null || rows.find(command.name) !== null) return null;
  const found = findCleanCopy(rows, source, after ?? 0);
  if (found === null && !isUnclean(named, from)) return null;

  rows.run("SAVEPOINT cleaning");
  let copy: Outcome<CleanCopy> = done(found ?? beginCleanCopy(rows, from, source));
  while (copy.ok) {
    copy = continueCleanCopy(rows, copy.value, (pages) => opener.openOther(stepMsMax, pages));
    if (after !== undefined || (copy.ok && copy.value.isFinished)) break;
  }
  if (!copy.ok) rows.run("ROLLBACK TO cleaning");
  rows.run("RELEASE cleaning");
  if (!copy.ok)
    return { result: refusal("CONFLICT", `database ${from} can't be copied: ${copy.error}`), isComplete: true };
  if (copy.value.isFinished) return { result: createFromClean(rows, command, copy.value), isComplete: true };
  return { result: answered({ needsSweep: false, after: copy.value.key }), isComplete: false };
}

/** Uses the shared connection, which has usually parsed the schema already. */
function isUnclean(named: NamedConnection, name: string): boolean {
  const isNeeded = needsCleaning(present(named.show(name), "the database exists").connection);
  named.leave();
  return isNeeded;
}
