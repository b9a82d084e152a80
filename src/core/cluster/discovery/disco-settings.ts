import { expandEnv, failed, type JsonObject, type Outcome } from "../../base/mod.ts";
import { type Parsed, parseConfig, parseObject, type Shape } from "../../base/schema/mod.ts";
import { type DiscoveryConfig, readNamedFile } from "../../config/mod.ts";
import type { Files, Logger, Process } from "../../ports/mod.ts";

export interface SettingsPorts {
  readonly files: Pick<Files, "exists" | "open" | "modifiedMs" | "list">;
  readonly process: Pick<Process, "env">;
  readonly log: Logger;
}

/** Validates the top level of `-disco-config`, or the nested object that the other two arguments give. */
export type SettingsReader = <Fields extends Shape>(
  shape: Fields,
  key?: string,
  nested?: JsonObject,
) => Outcome<Parsed<Fields>>;

/** Reads `-disco-config`, which is a JSON object or the name of a file with one. Expands environment variables and logs unknown keys. */
export function readDiscoSettings<T>(
  { settings }: DiscoveryConfig,
  { files, process: system, log }: SettingsPorts,
  interpret: (read: SettingsReader) => Outcome<T>,
): Outcome<T> {
  const refuse = (reason: string): Outcome<T> => failed(`clustering failure: error reading disco config: ${reason}`);
  const env = (name: string): string | undefined => system.env(name);
  const file = readNamedFile(files, settings);
  const text = file.ok ? file.value : settings || "{}";
  if (!file.ok && !/^\s*[{[]/.test(expandEnv(text, env))) return refuse(file.error);
  const config = parseConfig(expandEnv(text, env));
  if (!config.ok) return refuse(config.error);
  const unknownKeys: string[] = [];
  const result = interpret((shape, key, nested = {}) =>
    key === undefined
      ? parseObject(shape, config.value, (unknown) => unknownKeys.push(unknown))
      : parseObject(shape, nested, (unknown) => unknownKeys.push(`${key}.${unknown}`)),
  );
  if (!result.ok) return refuse(result.error);
  for (const key of unknownKeys) log.log("disco", `member ${JSON.stringify(key)} of -disco-config is ignored`);
  return result;
}
