import { createHasher, type Outcome } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import { InspectedDir, membershipAtCheckpoint } from "../inspection/mod.ts";
import type { MembershipEntry } from "../log/mod.ts";
import { type VerifyPorts, verifyPages } from "./verify-file.ts";

/**
 * Recovers the log in a stopped node's data directory as startup would, but without changing anything. The error says
 * why the node would not start. Throws FileError.
 */
export async function inspectDir(files: Files, path: string): Promise<Outcome<InspectedDir>> {
  return InspectedDir.open(files, path, await createHasher());
}

/** Verifies all page checksums, then runs SQLite's own check. Returns a description of the corruption, or null. */
export async function findDirDamage(dir: InspectedDir, wasm: unknown, ports: VerifyPorts): Promise<string | null> {
  const damaged = dir.damagedPages();
  const [first] = damaged.values();
  if (first !== undefined) return damaged.size > 1 ? `${damaged.size} pages are unusable. The first: ${first}` : first;
  const found = await verifyPages(dir.pages, wasm, ports);
  return found.ok ? null : `SQLite's integrity check reports: ${found.error}`;
}

/** The newest membership entry that can be read, or null. */
export interface KnownMembership {
  readonly membership: MembershipEntry | null;
  /** If set, the log is corrupt for this reason, so a newer membership may have been lost. */
  readonly fault: string | null;
}

/** Reads the membership from a stopped node's data directory, without changing anything. Throws FileError. */
export async function readMembership(files: Files, path: string): Promise<KnownMembership> {
  const opened = await inspectDir(files, path);
  if (opened.ok) return { membership: opened.value.membership, fault: null };
  return { membership: membershipAtCheckpoint(files, path, await createHasher()), fault: opened.error };
}
