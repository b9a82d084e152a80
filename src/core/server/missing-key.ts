/** Keeps a node that has lost its cluster key from serving secured data to everybody. */
import type { NodeHost } from "../cluster/host/mod.ts";
import type { Config } from "../config/mod.ts";
import { FileError, type Files, type Logger, replaceText } from "../ports/mod.ts";
import { type LocalOperations, localSql } from "../requests/local/mod.ts";
import { internalOptions } from "../service/mod.ts";

const markOf = ({ dataDir }: Config): string => `${dataDir}/raft/secured`;

const cure = "give the node its key with -cluster-key or QUOLITE_CLUSTER_KEY";

/** Records that the data directory has been served with a key. A full disk must not prevent the start. */
export function markSecured(files: Files, config: Config, log: Logger): void {
  try {
    if (!files.exists(markOf(config))) replaceText(files, markOf(config), "", "synced");
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    log.log("auth", `failed to record that this node has a cluster key: ${error.message}`);
  }
}

export const isMarkedSecured = (files: Files, config: Config): boolean => files.exists(markOf(config));

/** Calls `found` once the log shows that the cluster has tokens. That covers directories without the mark. */
export function watchForTokens({ store: { settings } }: NodeHost, found: () => void): void {
  const check = (): void => {
    if (!settings.mayHaveTokens) return;
    unwatch();
    found();
  };
  const unwatch = settings.watch(check);
  check();
}

/** For secured data without its key: returns why it must not be served, or null after a warning if it is still protected or meant to be open. */
function missingKeyError(config: Config, log: Logger): string | null {
  const problem = `${config.dataDir} is secured with a cluster key, but this node has none`;
  if (config.authFile === null && !config.httpTls?.verifyClient && !config.isKeyWaived)
    return `${problem}, so it would be open to everyone: ${cure}, or override this with -without-cluster-key`;
  log.log("auth", `warning: ${problem}, so the cluster's tokens neither work nor protect it`);
  return null;
}

/** What follows for a node without a key once its data turns out to be secured. */
export class MissingKey {
  readonly #config: Config;
  readonly #log: Logger;
  readonly #hasPorts: boolean;
  #isFound = false;
  #error: string | null = null;

  constructor(config: Config, log: Logger, hasPorts: boolean) {
    this.#config = config;
    this.#log = log;
    this.#hasPorts = hasPorts;
  }

  /** Called when the directory's mark or the log shows that the data is secured. */
  found(): void {
    if (!this.#isFound) this.#error = missingKeyError(this.#config, this.#log);
    this.#isFound = true;
  }

  /** Why the node must not serve others, or null. */
  get error(): string | null {
    return this.#error;
  }

  /** Why the node must end, or null. A node without ports exposes nothing, and goes on. */
  get fatalError(): string | null {
    return this.#hasPorts ? this.#error : null;
  }
}

/** Warns if a loaded backup has tokens. That is no error, because a copy for development needs no key. */
export async function warnOfLoadedTokens(local: LocalOperations, log: Logger): Promise<void> {
  const rows = await localSql(local).query(["SELECT 1 FROM sqlite_tokens LIMIT 1"], internalOptions("none"));
  if (rows.ok && rows.value.length > 0)
    log.log("auth", `warning: the loaded database has tokens, which neither work nor protect it until you ${cure}`);
}
