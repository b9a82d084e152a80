import { expandEnv, failed, MemberReader, membersOf, type Outcome, parseMembers } from "../../base/mod.ts";
import { type DiscoveryConfig, readNamedFile } from "../../config/mod.ts";
import type { Files, Logger, Process } from "../../ports/mod.ts";

/** Files and variables that settings may name. */
export interface SettingsPorts {
  readonly files: Pick<Files, "exists" | "open" | "modifiedMs" | "list">;
  readonly process: Pick<Process, "env">;
  readonly log: Logger;
}

/** Reads the members of `-disco-config`, and of the objects in it. */
export class SettingsReader extends MemberReader {
  /** Readers of the inner objects, by name. */
  readonly inner = new Map<string, MemberReader>();

  /** Returns a reader without members if the object is missing. */
  object(name: string): MemberReader {
    const members = membersOf(this.value(name) ?? {});
    if (members === null) this.fault ??= `"${name}" is no object`;
    const reader = new MemberReader(members ?? new Map());
    this.inner.set(name, reader);
    return reader;
  }
}

/**
 * Reads the JSON object of `-disco-config`, which is given or in the named file, and puts variables of the environment into
 * it. Keys count in any case, as in Go. Those that `read` does not ask for are logged.
 */
export function readDiscoSettings<T>(
  { settings }: DiscoveryConfig,
  { files, process: system, log }: SettingsPorts,
  read: (reader: SettingsReader) => Outcome<T>,
): Outcome<T> {
  const refuse = (reason: string): Outcome<T> => failed(`clustering failure: error reading disco config: ${reason}`);
  const env = (name: string): string | undefined => system.env(name);
  const file = readNamedFile(files, settings);
  const text = file.ok ? file.value : settings || "{}";
  if (!file.ok && !/^\s*[{[]/.test(expandEnv(text, env))) return refuse(file.error);
  const members = parseMembers(text, env);
  if (!members.ok) return refuse(members.error);
  const reader = new SettingsReader(members.value);
  const result = read(reader);
  for (const [name, { fault, unknownNames }] of [["", reader] as const, ...reader.inner]) {
    if (fault !== null) return refuse(fault);
    for (const unknown of result.ok ? unknownNames : [])
      log.log(
        "disco",
        `member ${JSON.stringify(name === "" ? unknown : `${name}.${unknown}`)} of -disco-config is ignored`,
      );
  }
  return result.ok ? result : refuse(result.error);
}
