import { done, failed, type Outcome } from "../base/mod.ts";
import type { Extensions } from "../sql/extensions/mod.ts";
import { markSecured } from "./missing-key.ts";
import type { NodeFailure } from "./node-life.ts";
import type { NodeBase, Opened, Prepared } from "./node-stages.ts";
import { openDataDir } from "./open-data-dir.ts";

/** Reads the extensions and locks the data directory. Returns null, without touching the directory, if the node has begun to end. */
export async function open(base: NodeBase, { hasher, keys }: Prepared): Promise<Outcome<Opened, NodeFailure> | null> {
  const { ports, config, log } = base;
  const extensions = await readExtensionFiles(base);
  if (!base.life.is("running")) return null;
  if (!extensions.ok) return failed({ type: "configuration", message: extensions.error });
  const dir = await openDataDir(ports, config, hasher, log);
  if (!dir.ok) return failed({ type: "data-folder", message: dir.error });
  if (keys !== null) markSecured(ports.files, config, log);
  return done({ ...dir.value, extensionFiles: extensions.value });
}

async function readExtensionFiles({ ports, config, log, life }: NodeBase): Promise<Outcome<Extensions["files"]>> {
  const { extensionPaths } = config;
  if (extensionPaths.length === 0) return done([]);
  const { readExtensions, slowExtensionsWarning } = await import("../loader/mod.ts");
  const { process: system } = ports;
  if (system.interpretsExtensions) log.log("quolite", slowExtensionsWarning);
  return readExtensions(ports, extensionPaths, life.stopping);
}
