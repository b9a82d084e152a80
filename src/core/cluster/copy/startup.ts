/**
 * What a start does to the data directory before the engine opens it. It finishes the procedure whose mark it finds (`marks.ts`), and
 * each step can be repeated after any interruption.
 *
 * Damaged data moves into `damaged/`, where it can still be salvaged. That run serves nothing, and downloads a whole database, which
 * takes over the old pages, so that nothing is destroyed before another node has offered its own.
 */
import { dataPaths, failed, type Outcome } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import { clearFiles, type Files, readLenientText, replaceText } from "../../ports/mod.ts";
import {
  forgetMembers,
  type Identity,
  type IdentityPorts,
  identityPath,
  isForcedToVote,
  type OutdatedPart,
  openIdentity,
  readIdentity,
} from "../identity/mod.ts";
import { type Marks, markPaths, readMarks } from "./marks.ts";
import { isRecordedReplica, readRecord, unlessFileError } from "./replica-record.ts";

export interface StartFacts {
  readonly marks: Marks;
  /** Whether the flags or `peers.json` give the node a vote. Asked only if its data was damaged, because it reads files. */
  wantsVote(): boolean;
}

export type StartPlan =
  /** A node that has lost its log must not vote. `salvageFrom` says where its data is. */
  | { readonly type: "refuse"; readonly salvageFrom: "data-dir" | "set-aside" }
  | {
      readonly type: "start";
      /** Data that is set aside already stays there, because the node has served no copy since. */
      readonly damagedData: "none" | "set-aside" | "delete";
      readonly discardsSuperseded: boolean;
      readonly outdated: OutdatedPart;
    };

export function planStart({ marks, wantsVote }: StartFacts): StartPlan {
  if ((marks.damaged || marks.setAside) && wantsVote())
    return { type: "refuse", salvageFrom: marks.damaged ? "data-dir" : "set-aside" };
  const disposal = marks.setAside ? "delete" : "set-aside";
  return {
    type: "start",
    damagedData: marks.damaged ? disposal : "none",
    discardsSuperseded: marks.superseded,
    outdated: outdatedPart(marks),
  };
}

function outdatedPart(marks: Marks): OutdatedPart {
  // The new database names its own cluster. Setting data aside takes a staged replacement along.
  if (marks.replacement && !marks.damaged) return "cluster";
  return marks.superseded ? "index" : "none";
}

/** Acts on the marks in a locked data directory, and returns the node's identity. See `openIdentity`. Throws FileError. */
export function prepareCopy(ports: IdentityPorts, config: Config): Outcome<Identity> {
  const { files } = ports;
  const { dataDir: dir } = config;
  const wantsVote = (): boolean => config.voter || isForcedToVote(files, config);
  const plan = planStart({ marks: readMarks(files, dir), wantsVote });
  if (plan.type === "refuse") return failed(voteRefusal(dir, plan.salvageFrom));
  restoreIdentity(files, config);
  if (plan.damagedData !== "none") setAside(files, dir, plan.damagedData);
  // The identity is updated first, because only the mark tells that a part of it is outdated.
  const identity = openIdentity(ports, config, plan.outdated);
  if (identity.ok && plan.discardsSuperseded) discard(files, dir);
  return identity;
}

function voteRefusal(dir: string, salvageFrom: "data-dir" | "set-aside"): string {
  const source = salvageFrom === "data-dir" ? dir : dataPaths.damagedDir(dir);
  return `${dir} belongs to a read replica or guest whose copy was damaged: start it with -raft-non-voter or -hub and without a vote in peers.json, so that it gets a new one. If its cluster is gone, save the data with 'quolite check -salvage FILE ${source}'`;
}

/** Replaces a replica's damaged identity with the one in its record. */
function restoreIdentity(files: Files, config: Config): void {
  const { dataDir: dir } = config;
  if (!isRecordedReplica(files, config) || !("isDamage" in readIdentity(files, dir))) return;
  const { identity } = readRecord(files, dir);
  if (identity === null) files.remove(identityPath(dir));
  else replaceText(files, identityPath(dir), identity, "synced");
}

function setAside(files: Files, dir: string, disposal: "set-aside" | "delete"): void {
  const aside = dataPaths.damagedDir(dir);
  const keeps = disposal === "set-aside";
  const kinds = ["log", "spare", "checkpoint", "image", "vote", "replacement"] as const;
  clearFiles(files, dir, kinds, { moveTo: aside, deleting: keeps ? ["spare"] : kinds });
  files.makeDir(`${aside}/raft`);
  if (keeps) replaceText(files, identityPath(aside), readLenientText(files, identityPath(dir)) ?? "", "synced");
  forgetMembers(files, dir);
  files.rename(markPaths.damaged(dir), markPaths.setAside(dir));
  files.syncDir(`${dir}/raft`);
}

/** Deletes a survivor's log and database. It keeps its ID, term and vote. */
function discard(files: Files, dir: string): void {
  clearFiles(files, dir, ["log", "spare", "checkpoint"], "delete");
  files.remove(markPaths.superseded(dir));
  files.syncDir(`${dir}/raft`);
}

/** Gives a damaged replica without `-join` the addresses that were in its log. */
export function withKnownVoters(files: Files, config: Config): Config {
  const { voter, hub, join, discovery, dataDir } = config;
  if (voter || hub !== null || join.length > 0 || discovery !== null) return config;
  return unlessFileError(() => {
    const { damaged, setAside } = readMarks(files, dataDir);
    return damaged || setAside ? { ...config, join: readRecord(files, dataDir).voterAddresses } : config;
  }, config);
}
