import { friendlySize } from "../../base/mod.ts";
import { string } from "../../config/mod.ts";
import type { RuntimePorts } from "../../ports/mod.ts";
import { importDirInspection } from "../../storage/background/mod.ts";
import { runSalvage } from "./run-salvage.ts";
import { identityIn, inspectStopped } from "./stopped-dir.ts";

export const checkOptions = {
  salvage: string("", "FILE", "Write all data that can be saved to this new SQLite file, and report what is missing."),
};

/**
 * Checks a stopped node's data directory, and changes nothing. Returns the exit code: 0 if the directory is sound, 1 if it is
 * damaged, 2 if it was not checked.
 */
export function runCheck(ports: RuntimePorts, args: readonly string[]): Promise<number> {
  const { process: system } = ports;
  const command = { usage: "quolite check [-salvage FILE] [DIR]", flags: checkOptions };
  return inspectStopped(ports, command, args, async ({ path, values }) => {
    if (values.salvage !== "") return runSalvage(ports, path, values.salvage);
    const identity = identityIn(ports, path);
    const say = (text: string): void => void system.writeOut(`${text}\n`);
    const refuse = (reason: string): 1 => {
      say(`verdict: damaged; ${reason}`);
      return 1;
    };
    const { inspectDir, findDirDamage } = await importDirInspection();
    const opened = await inspectDir(ports.files, path);
    if (!opened.ok) return refuse(opened.error);
    const dir = opened.value;
    say(`node: ${identity.id}`);
    say(`log: up to entry ${dir.lastIndex}, with ${dir.newEntries} since the last checkpoint`);
    if (dir.cut !== null) say(`log: the next start removes ${dir.cut}`);
    const damage = await findDirDamage(dir, await system.loadWasm(), ports);
    if (damage !== null) return refuse(damage);
    say(`database: ${friendlySize(dir.pages.pageCount * dir.pages.pageSize)}`);
    const changes = dir.readChanges();
    if (changes !== null)
      say(`row changes: entries ${changes.after + 1} to ${changes.through}, ${friendlySize(changes.sizeBytes)}`);
    for (const fault of changes?.damage ?? []) say(`row changes: ${fault}`);
    say("verdict: sound");
    return 0;
  });
}
