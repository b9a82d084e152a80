import { memberObjects, type StoredIdentity } from "../../cluster/identity/mod.ts";
import { decodeConfiguration } from "../../cluster/replication/mod.ts";
import { bool } from "../../config/mod.ts";
import type { Member } from "../../consensus/raft/mod.ts";
import type { RuntimePorts } from "../../ports/mod.ts";
import { importDirInspection } from "../../storage/background/mod.ts";
import { identityIn, inspectStopped } from "./stopped-dir.ts";

export const peersOptions = {
  json: bool(false, "Print the list as raft/peers.json needs it to replace a cluster's members."),
};

/** Prints who is in a stopped node's cluster. Returns the exit code: 2 if that can't be read. */
export function runPeers(ports: RuntimePorts, args: readonly string[]): Promise<number> {
  const { process: system } = ports;
  const command = { usage: "quolite peers [-json] [DIR]", flags: peersOptions };
  return inspectStopped(ports, command, args, async ({ path, values }) => {
    const identity = identityIn(ports, path);
    const members = await membersIn(ports, path, identity);
    if (values.json) system.writeOut(`${JSON.stringify(memberObjects(members), null, 2)}\n`);
    else system.writeOut(tableOf(members, identity));
    return 0;
  });
}

/** Returns the members that the node knows: from its log, unless `raft/node.json` is newer. Throws FileError. */
async function membersIn(
  { files, process: system }: RuntimePorts,
  path: string,
  { index, members }: StoredIdentity,
): Promise<readonly Member[]> {
  const { readMembership } = await importDirInspection();
  const { membership, fault } = await readMembership(files, path);
  if (fault !== null) system.writeError(`the log is damaged, so newer members may be missing here: ${fault}\n`);
  if (membership === null || membership.index < index) return members;
  const decoded = decodeConfiguration(membership.body);
  if (decoded.ok) return decoded.value.configuration.members;
  system.writeError(`newer members are missing here: ${decoded.error}\n`);
  return members;
}

function tableOf(members: readonly Member[], { id: own }: StoredIdentity): string {
  if (members.length === 0) return `${own} is in no cluster\n`;
  const rows = members.map(({ id, address, voter }) => [id, address, voter ? "voter" : "read replica"] as const);
  const width = (column: 0 | 1): number => Math.max(...rows.map((row) => row[column].length)) + 2;
  return rows
    .map(([id, address, role]) => {
      const note = id === own ? " (this node)" : "";
      return `${id.padEnd(width(0))}${address.padEnd(width(1))}${role}${note}\n`;
    })
    .join("");
}
