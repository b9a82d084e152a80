/** Guests as real processes. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { ask, eventually, idleCluster, numberOf } from "./cluster-fixture.ts";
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

export const salesOn = (guest: MemberProcess): Promise<number> =>
  numberOf(guest, "SELECT count(*) FROM sales", "?level=none");

export const expectSales = (guest: MemberProcess, count: number): Promise<void> =>
  eventually(async () => expect(await salesOn(guest)).toBe(count));

export const expectProblem = (guest: MemberProcess, text: string): Promise<void> =>
  eventually(async () => expect((await ask(guest, "/status?key=store.raft.copy_problem")).text).toContain(text));

/** Returns the files in a data directory that contain any of these texts. */
export function filesWith(dir: string, ...texts: readonly string[]): readonly string[] {
  const contains = (path: string): boolean => {
    const bytes = readFileSync(path);
    return texts.some((text) => bytes.includes(text));
  };
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.map(({ parentPath, name }) => join(parentPath, name)).filter(contains);
}
