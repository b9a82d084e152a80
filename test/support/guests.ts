/** Guests as real processes. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { idleCluster } from "./cluster-fixture.ts";
import type { MemberProcess } from "./cluster-process.ts";
import { workspace } from "./node-fixture.ts";
import { asAdmin } from "./secured-cluster.ts";
import type { RuntimeName } from "./server-process.ts";

/** Creates a token, and returns the path of a file with its secret. */
export async function guestToken(hub: MemberProcess, name: string, terms: object = {}): Promise<string> {
  const { secret } = await asAdmin(hub, `/tokens/${name}`, { perms: ["replicate", "query", "execute"], ...terms });
  const path = join(workspace(), `${name}.token`);
  writeFileSync(path, `${secret}\n`);
  return path;
}

/** Returns a guest that does not run yet. Its `-node-id` is that of the hub's first node, which must not matter. */
export async function idleGuest(runtime: RuntimeName, hubUrl: string, tokenFile: string): Promise<MemberProcess> {
  return (await idleCluster([runtime], ["-hub", hubUrl, "-hub-token", tokenFile])).node(1);
}
