import { dataPaths, type NodeId } from "../../base/mod.ts";
import type { PeerNetwork } from "../../peers/transport/mod.ts";
import { clearFiles, FileError, type Files } from "../../ports/mod.ts";
import { callLeader } from "../../requests/forwarding/mod.ts";
import { faultOf } from "./join-client.ts";

const removalTimeoutMs = 10_000;

/**
 * Removes a stopped node from its cluster, trying each address and following leader hints. Returns null once the node is no longer a
 * member, otherwise the last error.
 */
export async function removeFromOutside(
  network: Pick<PeerNetwork, "call">,
  id: NodeId,
  addresses: readonly string[],
  authorization: string | null,
): Promise<string | null> {
  let fault = "no other node is known";
  for (const first of addresses) {
    const result = await callLeader({ address: first }, async ({ address }) => {
      const asked = await network.call(address, "remove", { id }, { timeoutMs: removalTimeoutMs, authorization });
      if (asked.type !== "answered") fault = `${address}: ${faultOf(asked).reason}`;
      return asked;
    });
    if (result.type === "answered") return null;
  }
  return fault;
}

/** Returns whether a directory is missing or has no data of a node. An unreadable one may have some. */
export function lacksData(files: Files, dir: string): boolean {
  try {
    return files.list(dir).every((name) => [null, "saved"].includes(dataPaths.kindOf("", name)));
  } catch (error) {
    if (error instanceof FileError) return false;
    throw error;
  }
}

/** An interrupted repair has not moved the identity yet, and is resumed, unless the node has been started anew since. */
const isTaken = (files: Files, dir: string, place: string): boolean =>
  files.exists(`${place}/raft/node.json`) ||
  [dir, place].every((one) => files.exists(`${one}/${dataPaths.hardStateFile}`));

/** Moves all files of the node, except its saved copies, into a subdirectory of their own, and returns its path. Throws FileError. */
export function setAside(files: Files, dir: string): string {
  // Without its mark, nothing would ever delete or erase the data that a replica has set aside itself.
  if (files.exists(dataPaths.setAsideMark(dir))) moveToNewPlace(files, dataPaths.damagedDir(dir), dir);
  return moveToNewPlace(files, dir, dir);
}

function moveToNewPlace(files: Files, from: string, dir: string): string {
  let number = 1;
  while (isTaken(files, from, `${dir}/damaged-${number}`)) number++;
  const place = `${dir}/damaged-${number}`;
  const kinds = ["log", "spare", "checkpoint", "image", "vote", "replacement", "identity", "mark", "local"] as const;
  clearFiles(files, from, kinds, { moveTo: place, deleting: ["spare"] });
  return place;
}
