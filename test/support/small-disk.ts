import { spawnSync } from "node:child_process";
import { closeSync, mkdirSync, openSync, rmSync, truncateSync, writeSync } from "node:fs";
import { join } from "node:path";

const sizeMiB = 192;
const chunk = new Uint8Array(256 * 1024);
/** Space is allocated in blocks, so smaller writes take no more of it. On a full btrfs disk, each of them waits for a commit. */
const blockBytes = 4096;

/** `btrfs` never overwrites in place, so even a prepared file may find no room. */
export type SmallDiskKind = "tmpfs" | "btrfs";

const works = (command: string, ...parameters: readonly string[]): boolean =>
  spawnSync(command, parameters, { stdio: "ignore" }).status === 0;

/** A small file system for one node, which can be filled. Only for root on Linux. */
export class SmallDisk {
  readonly #dir: string;

  private constructor(dir: string) {
    this.#dir = dir;
  }

  /** Returns null if the system does not allow it, or lacks `mkfs.btrfs`. */
  static mount(dir: string, kind: SmallDiskKind = "tmpfs"): SmallDisk | null {
    mkdirSync(dir, { recursive: true });
    const isMounted =
      kind === "tmpfs"
        ? works("mount", "-t", "tmpfs", "-o", `size=${sizeMiB}m`, "quolite-nemesis", dir)
        : mountImage(dir);
    return isMounted ? new SmallDisk(dir) : null;
  }

  /** Leaves no block free. */
  fill(): void {
    const file = openSync(this.#ballast, "a");
    try {
      for (let bytes = chunk.length; bytes >= blockBytes;) {
        try {
          writeSync(file, chunk, 0, bytes);
        } catch (error) {
          if (!(error instanceof Error && "code" in error && error.code === "ENOSPC")) throw error;
          bytes /= 2;
        }
      }
    } finally {
      closeSync(file);
    }
  }

  empty(): void {
    rmSync(this.#ballast, { force: true });
  }

  unmount(): void {
    works("umount", "-l", this.#dir);
    rmSync(imageOf(this.#dir), { force: true });
  }

  get #ballast(): string {
    return join(this.#dir, "ballast");
  }
}

const imageOf = (dir: string): string => `${dir}.image`;

/** Mounts a btrfs file system in a file beside the directory. */
function mountImage(dir: string): boolean {
  const image = imageOf(dir);
  closeSync(openSync(image, "w"));
  truncateSync(image, sizeMiB * 1024 * 1024);
  if (works("mkfs.btrfs", "--mixed", image) && works("mount", "-o", "loop", image, dir)) return true;
  rmSync(image);
  return false;
}
