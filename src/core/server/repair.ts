import { openClusterKeys, openCredentials } from "../auth/mod.ts";
import { createHasher, done, failed, type Outcome } from "../base/mod.ts";
import { lacksData, removeFromOutside, setAside } from "../cluster/membership/mod.ts";
import type { Config } from "../config/mod.ts";
import { FileError, type Logger, type RuntimePorts } from "../ports/mod.ts";
import { createNetwork } from "./network.ts";
import { openDataDir } from "./open-data-dir.ts";
import { securePeers } from "./peer-security.ts";

/**
 * Removes a damaged node from its cluster and empties its data directory (`quolite repair`). The order matters: a voter that has lost
 * entries must not vote again, so the directory is emptied only after the removal is committed. `signal` cancels.
 */
export async function repairNode(
  ports: RuntimePorts,
  config: Config,
  log: Logger,
  signal: AbortSignal,
): Promise<Outcome<null>> {
  const { files, process: system } = ports;
  const { dataDir, join } = config;
  // Opening the directory would create it.
  if (lacksData(files, dataDir)) return failed(`there is nothing to repair in ${dataDir}`);
  const hasher = await createHasher();
  const keys = await openClusterKeys(ports, config, log);
  if (!keys.ok) return keys;
  const security = await securePeers(ports, config, keys.value, log);
  if (!security.ok) return security;
  const credentials = await openCredentials(ports, config, log, undefined, keys.value);
  if (!credentials.ok) return credentials;
  const dir = await openDataDir(ports, config, hasher, log);
  if (!dir.ok) return dir;
  const { identity } = dir.value;
  const { id, clusterId } = identity;
  const network = createNetwork(ports, config, hasher, security.value, {
    identity: () => identity,
    clusterId: () => clusterId,
    events: {
      raft: () => undefined,
      called: async () => ({ type: "failed", error: { type: "not-open" } }),
      memberStopped: () => undefined,
      log: (text) => log.log("mux", text),
    },
  });
  signal.addEventListener("abort", () => network.close());
  if (signal.aborted) return failed("interrupted, so nothing was changed");
  const fault = await removeFromOutside(network, id, join, credentials.value.own);
  network.close();
  if (fault !== null) return failed(`failed to remove ${id} from its cluster, so nothing was changed: ${fault}`);
  try {
    const place = setAside(files, dataDir);
    log.log(system.program, `${id} has left its cluster, and its old data is in ${place}`);
    log.log(system.program, `start it with -node-id ${id} and -join to rejoin the cluster`);
    return done(null);
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    return failed(`failed to empty ${dataDir}: ${error.message}`);
  } finally {
    dir.value.unlock();
  }
}
