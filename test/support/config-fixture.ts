import { type Config, parseCommandLine } from "../../src/core/config/mod.ts";

/** Returns the configuration of a node with these flags. */
export function configOf(flags: readonly string[], dataDir = "/data"): Config {
  const line = parseCommandLine([...flags, dataDir], "quolite", {
    version: "v0",
    commit: "",
    compiler: "",
    os: "linux",
    arch: "amd64",
    runtime: "node",
    cpus: 2,
    memoryBytes: 2 ** 33,
    runtimeBytes: 0,
    sqliteVersion: "3",
    resolvePath: (path) => path,
    exists: () => true,
  });
  if (line.type !== "run") throw new Error(JSON.stringify(line));
  return line.config;
}
