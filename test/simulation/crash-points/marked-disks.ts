/** The disks of clusters in which a release was killed in the middle of a procedure. Each file has all disks of one cluster. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import type { Disk, Disks } from "./site.ts";

export interface Mark {
  readonly procedure: string;
  readonly name: string;
  /** The node is killed as soon as it has a file for each of these patterns, and none for `lacks`. */
  readonly has: readonly RegExp[];
  readonly lacks?: RegExp;
}

const record = /^data\/raft\/replica\.json$/;
const erased = /^data\/erased$/;
const log = /^data\/log\/\w+\.log$/;
const survivorCopy = /^data\/before-recovery-.*\.sqlite$/;
const superseded = /^data\/raft\/superseded$/;
const replacedCopy = /^data\/replaced\.sqlite$/;
const replacement = /^data\/replacement$/;
const damaged = /^data\/raft\/damaged$/;
const setAside = /^data\/raft\/set-aside$/;

export const marks: readonly Mark[] = [
  { procedure: "survivor-ahead", name: "saved", has: [survivorCopy, erased] },
  { procedure: "survivor-ahead", name: "superseded", has: [survivorCopy, superseded, log] },
  { procedure: "survivor-ahead", name: "half-discarded", has: [superseded], lacks: log },
  { procedure: "contradicted-replica", name: "saved", has: [replacedCopy, record, erased] },
  { procedure: "contradicted-replica", name: "staged", has: [replacedCopy, replacement, log] },
  { procedure: "contradicted-guest", name: "staged", has: [replacedCopy, replacement, record, erased] },
  { procedure: "contradicted-guest", name: "half-adopted", has: [replacement], lacks: log },
  { procedure: "damaged-replica", name: "marked", has: [damaged, record, log] },
  { procedure: "damaged-replica", name: "set-aside", has: [setAside, record] },
  { procedure: "damaged-guest", name: "half-moved", has: [damaged, /^data\/damaged\/log\//] },
  { procedure: "damaged-guest", name: "staged", has: [setAside, replacement] },
  { procedure: "repair", name: "emptied", has: [/^data\/damaged-1\/raft\/node\.json$/] },
];

export function shows({ has, lacks }: Mark, paths: readonly string[]): boolean {
  const exists = (pattern: RegExp): boolean => paths.some((path) => pattern.test(path));
  return has.every(exists) && (lacks === undefined || !exists(lacks));
}

type StoredDisk = Record<string, string>;

const fileOf = (dir: string, { procedure, name }: Mark): string => join(dir, `${procedure}-${name}.json.gz`);

export function saveDisks(dir: string, mark: Mark, disks: Disks): void {
  const encode = (disk: Disk): StoredDisk =>
    Object.fromEntries([...disk].map(([path, bytes]) => [path, Buffer.from(bytes).toString("hex")]));
  const stored = Object.fromEntries(Object.entries(disks).map(([name, disk]) => [name, encode(disk)]));
  mkdirSync(dir, { recursive: true });
  writeFileSync(fileOf(dir, mark), gzipSync(JSON.stringify(stored), { level: 9 }));
}

export function readDisks(dir: string, mark: Mark): Disks {
  const decode = (disk: StoredDisk): Disk =>
    new Map(Object.entries(disk).map(([path, hex]) => [path, new Uint8Array(Buffer.from(hex, "hex"))]));
  const stored: Record<string, StoredDisk> = JSON.parse(gunzipSync(readFileSync(fileOf(dir, mark))).toString());
  return Object.fromEntries(Object.entries(stored).map(([name, disk]) => [name, decode(disk)]));
}
