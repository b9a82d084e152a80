import { build } from "../base/mod.ts";
import type { RuntimePorts } from "../ports/mod.ts";
import { hardMemoryLimit, memoryLimit } from "./memory-limit.ts";

/** Facts about the program and its machine that the command line depends on. */
export interface HostEnvironment {
  /** The build: `v10.3.0`; a commit or `unknown`; the bundler (`none`, `esbuild`, `bun`). */
  readonly version: string;
  readonly commit: string;
  readonly compiler: string;
  /** As in the `Process` port. */
  readonly os: string;
  readonly arch: string;
  readonly runtime: string;
  readonly cpus: number;
  /** Memory that the process may use (`memoryLimit`). */
  readonly memoryBytes: number;
  /** The limit that `-memory-max` can't override (`hardMemoryLimit`), on systems that distinguish the two. */
  readonly hardMemoryBytes?: number;
  /** As in the `Process` port. */
  readonly runtimeBytes: number;
  /** `3.55.0`. */
  readonly sqliteVersion: string;
  /** Makes a path absolute. */
  resolvePath(path: string): string;
  /** Returns whether a file or directory exists. */
  exists(path: string): boolean;
}

export function hostEnvironmentOf({
  process: system,
  files,
}: Pick<RuntimePorts, "process" | "files">): HostEnvironment {
  const { os, arch, runtime, cpus, machineMemoryBytes, runtimeBytes } = system;
  return {
    version: build.version,
    commit: build.commit,
    compiler: build.compiler,
    sqliteVersion: build.sqliteVersion,
    os,
    arch,
    runtime,
    cpus,
    memoryBytes: os === "linux" ? memoryLimit(files, machineMemoryBytes) : machineMemoryBytes,
    ...(os === "linux" && { hardMemoryBytes: hardMemoryLimit(files, machineMemoryBytes) }),
    runtimeBytes,
    resolvePath: (path) => system.resolvePath(path),
    exists: (path) => files.exists(path),
  };
}
