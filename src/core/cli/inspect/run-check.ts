import { friendlySize } from "../../base/mod.ts";
import type { RuntimePorts } from "../../ports/mod.ts";
import { importFolderInspection } from "../../storage/background/mod.ts";
import { inspectStopped } from "./stopped-folder.ts";

/**
 * Checks a stopped node's data folder, and changes nothing. Returns the exit code: 0 if the folder is sound, 1 if it is
 * damaged, 2 if it was not checked.
 */
export function runCheck(ports: RuntimePorts, args: readonly string[]): Promise<number> {
  const { process: system } = ports;
  return inspectStopped(ports, { usage: "quolite check [DIR]", flags: {} }, args, async ({ path, identity }) => {
    const say = (text: string): void => void system.writeOut(`${text}\n`);
    const refuse = (reason: string): 1 => {
      say(`verdict: damaged; ${reason}`);
      return 1;
    };
    const { inspectFolder, findFolderDamage } = await importFolderInspection();
    const opened = await inspectFolder(ports.files, path);
    if (!opened.ok) return refuse(opened.error);
    const folder = opened.value;
    say(`node: ${identity.id}`);
    say(`log: up to entry ${folder.lastIndex}, with ${folder.newEntries} since the last checkpoint`);
    if (folder.cut !== null) say(`log: the next start removes ${folder.cut}`);
    const damage = await findFolderDamage(folder, await system.loadWasm(), ports);
    if (damage !== null) return refuse(damage);
    say(`database: ${friendlySize(folder.pages.pageCount * folder.pages.pageSize)}`);
    const changes = folder.readChanges();
    if (changes !== null)
      say(`row changes: entries ${changes.after + 1} to ${changes.through}, ${friendlySize(changes.sizeBytes)}`);
    for (const fault of changes?.damage ?? []) say(`row changes: ${fault}`);
    say("verdict: sound");
    return 0;
  });
}
