import { done, failed, type Outcome } from "../base/mod.ts";
import { type Config, type ReadFiles, readNamedFile, WatchedFiles } from "../config/mod.ts";
import type { Logger, Process, Timers } from "../ports/mod.ts";
import type { KeyList } from "./key-derivation.ts";

export type { DerivedKey } from "./key-derivation.ts";

/** The keys that this node holds. There is more than one during a rotation. */
export interface ClusterKeys {
  /** The first key signs, and all are accepted. */
  readonly current: KeyList;
  /** Calls `changed` after each change of `current`. */
  onChange(changed: () => void): void;
}

interface KeyPorts {
  readonly files: ReadFiles;
  readonly timers: Timers;
  readonly process: Pick<Process, "env">;
}

const keyVariable = "QUOLITE_CLUSTER_KEY";

const describe = ([first, ...others]: KeyList): string =>
  [`using cluster key ${first.fingerprint}`, ...others.map((key) => `also accepting ${key.fingerprint}`)].join(", ");

/** Returns a function that reads the keys from the file, or without a file from the environment. Null if neither is set. */
export async function keyReader(ports: KeyPorts, path: string | null): Promise<(() => Outcome<KeyList>) | null> {
  const { process: system } = ports;
  const variable = system.env(keyVariable);
  // An empty variable is an error, because a mistake in a script must not leave the node unprotected.
  if (path === null && variable === undefined) return null;
  // Loaded lazily, because most embedded databases have no key.
  const { parseClusterKeys } = await import("./key-derivation.ts");
  return () => {
    const text = path === null ? done(variable ?? "") : readNamedFile(ports.files, path);
    if (!text.ok) return text;
    const keys = parseClusterKeys(text.value);
    return keys.ok ? keys : failed(`${path ?? keyVariable}: ${keys.error}`);
  };
}

/** Loads the cluster's keys, and reloads their file when it changes. Null if the node has no key. */
export async function openClusterKeys(
  ports: KeyPorts,
  { clusterKeyFile }: Pick<Config, "clusterKeyFile">,
  log: Logger,
): Promise<Outcome<ClusterKeys | null>> {
  const read = await keyReader(ports, clusterKeyFile);
  if (read === null) return done(null);
  const watched = clusterKeyFile === null ? null : new WatchedFiles(ports.files, [clusterKeyFile], ports.timers);
  const first = read();
  if (!first.ok) return failed(`failed to read the cluster key: ${first.error}`);
  const listeners: (() => void)[] = [];
  const keys = { current: first.value, onChange: (changed: () => void): void => void listeners.push(changed) };
  log.log("auth", describe(keys.current));
  watched?.watch(() => {
    const renewed = read();
    if (!renewed.ok)
      return log.log("auth", `failed to reload the cluster key, so the previous one remains in use: ${renewed.error}`);
    keys.current = renewed.value;
    for (const changed of listeners) changed();
    log.log("auth", describe(keys.current));
  });
  return done(keys);
}
