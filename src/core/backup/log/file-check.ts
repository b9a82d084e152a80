/**
 * Finds the files that a power failure has damaged in a directory. Cheap flash storage loses blocks that it has confirmed, which a listing
 * doesn't show. Only recent files are at risk, and uploads wait for the check, so it has limits.
 */
import { createHasher } from "../../base/mod.ts";
import { type Clock, FileError } from "../../ports/mod.ts";
import { LtxReader, newerVersionError } from "../../storage/ltx/mod.ts";
import { beginsAsAge } from "../age/mod.ts";
import { type BackupReplica, isIoError } from "./replica.ts";
import { newestOf, type ReplicaFile, snapshotLevel } from "./replica-files.ts";

const checkMsMax = 3_000;
const filesMax = 300;
/** Larger files are read last, and only if they are at most `recentMs` older than the newest file. */
const smallBytes = 1024 * 1024;
const recentMs = 10 * 60_000;
/** Ciphertext has a run of this many blank bytes once in 2^63 bytes. */
const blankBytesMin = 8;

export interface DamagedFile extends ReplicaFile {
  /** Whether its bytes were seen to be wrong. A file that merely couldn't be read may be readable later. */
  readonly isProven: boolean;
}

interface CheckDeps {
  readonly replica: BackupReplica;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  say(text: string): void;
}

interface ContentCheck {
  accepts(chunk: Uint8Array): boolean;
  isWhole(): boolean;
}

function plainCheck(reader: LtxReader): ContentCheck {
  let isNewer = false;
  return {
    accepts(chunk) {
      if (isNewer) return true;
      reader.feed(chunk);
      let page = reader.next();
      while (page.ok && page.value !== null) page = reader.next();
      isNewer = !page.ok && page.error === newerVersionError;
      return page.ok || isNewer;
    },
    isWhole: () => isNewer || reader.end().ok,
  };
}

/** A node has no key to authenticate an encrypted file, but a lost block reads as zeros, or as the ones of erased flash. */
function encryptedCheck(): ContentCheck {
  let last = 0;
  let runBytes = 0;
  return {
    accepts: (chunk) =>
      chunk.every((byte) => {
        runBytes = byte === last ? runBytes + 1 : 1;
        last = byte;
        return runBytes < blankBytesMin || (byte !== 0 && byte !== 0xff);
      }),
    isWhole: () => true,
  };
}

/** Reads a file until the monotonic time `endMs`. */
async function showsDamage(file: ReplicaFile, endMs: number, { replica, clock, signal }: CheckDeps): Promise<boolean> {
  const body = await replica.contents(file, signal);
  if (body === null) return false;
  let check: ContentCheck | null = null;
  for await (const chunk of body) {
    check ??= beginsAsAge(chunk) ? encryptedCheck() : plainCheck(new LtxReader(await createHasher()));
    if (!check.accepts(chunk)) return true;
    if (clock.monotonicMs() >= endMs) return false;
  }
  return check === null || !check.isWhole();
}

/** Returns the files to read, in order. Every restore needs the newest snapshot, so that counts as one of the newest files. */
function recentOf(files: readonly ReplicaFile[]): readonly ReplicaFile[] {
  const snapshot = newestOf(files, snapshotLevel);
  const newest = files
    .toSorted((left, right) => right.last - left.last)
    .filter((file, at) => at < filesMax || file === snapshot);
  const fromMs = (newest[0]?.modifiedMs ?? 0) - recentMs;
  const large = newest.filter(({ sizeBytes, modifiedMs }) => sizeBytes > smallBytes && modifiedMs >= fromMs);
  return [...newest.filter(({ sizeBytes }) => sizeBytes <= smallBytes), ...large];
}

export async function findDamage(files: readonly ReplicaFile[], deps: CheckDeps): Promise<readonly DamagedFile[]> {
  const { replica, clock, say } = deps;
  const endMs = clock.monotonicMs() + checkMsMax;
  const damaged: DamagedFile[] = [];
  for (const file of recentOf(files)) {
    try {
      if (await showsDamage(file, endMs, deps)) damaged.push({ ...file, isProven: true });
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
      if (isIoError(error)) damaged.push({ ...file, isProven: false });
      else say(`could not check ${file.key} in ${replica.name}: ${error.message}`);
    }
    if (clock.monotonicMs() < endMs) continue;
    say(
      `there was no time to check all recent files of ${replica.name}. After a power failure, run quolite restore -verify`,
    );
    break;
  }
  return damaged;
}
