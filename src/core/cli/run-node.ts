import { build, isError } from "../base/mod.ts";
import { helpText, readAheadWarning, shownCommand } from "../config/mod.ts";
import type { RuntimePorts } from "../ports/mod.ts";
import { type NodeSizes, RestartingNode } from "../server/mod.ts";
import { commands } from "./command-table.ts";
import { LineLog } from "./line-log.ts";
import { readNodeConfig, stopSignal } from "./node-config.ts";

/** Apart from a webhook's changes, a node writes nothing else to stdout, because logs go to stderr, as rqlite's do. */
const banner = String.raw`
                    _ _ _
   __ _ _   _  ___ | (_) |_ ___
  / _' | | | |/ _ \| | | __/ _ \   SQL on a cluster of SQLite databases,
 | (_| | |_| | (_) | | | ||  __/   over HTTP, with every change in one log.
  \__, |\__,_|\___/|_|_|\__\___|
     |_|

`;

/** Runs a node from its flags to its exit code. `sizes`: smaller ones for tests. */
export async function runNode(ports: RuntimePorts, args: readonly string[], sizes?: NodeSizes): Promise<number> {
  const { process: system, clock } = ports;
  const log = new LineLog(system, clock);
  const main = system.program;
  const config = readNodeConfig(ports, args, log, () => helpText(main, commands));
  if (typeof config === "number") return config;
  // Before the first output: a script that has read it may send a signal.
  const stopping = stopSignal(ports, log);
  // The runtime's own report would overtake the waiting lines, and block or get lost if stderr is full.
  system.onUncaught((error) => {
    log.log(main, `fatal: uncaught ${(isError(error) && error.stack) || String(error)}`);
    system.exit(1);
  });
  void system.sendOut(banner);
  log.log(main, `${main} starting, version ${build.version}, SQLite ${build.sqliteVersion}, commit ${build.commit}`);
  log.log(main, `${system.runtime}, target architecture is ${system.arch}, operating system target is ${system.os}`);
  log.log(main, `launch command: ${shownCommand(system).join(" ")}`);
  const warning = system.os === "linux" ? readAheadWarning(ports.files, system) : null;
  if (warning !== null) log.log(main, warning);
  const node = new RestartingNode({ ports, config, log, ...(sizes && { sizes }) }, (run) => run.start());
  stopping.addEventListener("abort", () => node.stop());
  const end = await node.ended;
  if (end.ok) log.log(main, `${main} server stopped`);
  return end.ok ? 0 : 1;
}
