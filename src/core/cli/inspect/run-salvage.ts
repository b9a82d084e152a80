import { dataPaths, parentOf } from "../../base/mod.ts";
import type { Files, RuntimePorts } from "../../ports/mod.ts";
import { importDirSalvage } from "../../storage/background/mod.ts";
import { RefusalError } from "./stopped-dir.ts";

/** Saves a stopped node's data in `file`, and prints the report. Returns the exit code, or throws RefusalError or FileError. */
export async function runSalvage(ports: RuntimePorts, dir: string, file: string): Promise<number> {
  const { files, process: system } = ports;
  // The node's identity is not needed, and may be part of the damage.
  const signs = [dataPaths.logDir(dir), ...dataPaths.namesOf("checkpoint").map((name) => `${dir}/${name}`)];
  if (signs.filter((one) => files.exists(one)).length < 2)
    throw new RefusalError(`${dir} is not the data directory of a node`);
  const path = system.resolvePath(file);
  // SQLite would apply a journal that an earlier file of this name has left.
  const taken = [path, `${path}-wal`, `${path}-journal`].find((one) => files.exists(one));
  if (taken !== undefined) throw new RefusalError(`${taken} exists: give -salvage the name of a new file`);
  if (!files.exists(parentOf(path))) throw new RefusalError(`there is no directory ${parentOf(path)}`);
  if (isWithin(files, path, dir))
    throw new RefusalError(`${path} is inside the data directory: choose another place, if possible on another disk`);
  const saved = await (await importDirSalvage()).salvageDir(ports, await system.loadWasm(), dir, path);
  if (!saved.ok) throw new RefusalError(`no usable file could be made of ${dir}: ${saved.error}`, 1);
  const { index, timeMs, findings, damagedPages, namedDatabases } = saved.value;
  const time = timeMs === null ? "" : `, last written at ${new Date(timeMs).toISOString()}`;
  const lines = [
    `saved: ${path}`,
    index === null ? "state: a checkpoint of unknown age" : `state: up to entry ${index}${time}`,
    ...(namedDatabases > 0 ? [`named databases: ${namedDatabases}`] : []),
    ...(damagedPages > 0 ? [`damaged pages: ${damagedPages}`] : []),
    ...findings,
    `verdict: salvaged, ${findings.length > 0 ? "with the exceptions above" : "and no loss was found"}`,
  ];
  system.writeOut(`${lines.join("\n")}\n`);
  return 0;
}

function isWithin(files: Files, path: string, dir: string): boolean {
  const parent = parentOf(path);
  if (parent.length >= path.length) return false;
  const inode = files.inode(parent);
  return parent === dir || (inode !== null && inode === files.inode(dir)) || isWithin(files, parent, dir);
}
