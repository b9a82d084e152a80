import manifest from "../../../package.json" with { type: "json" };

/** Version and build of this program. */
export const build = {
  version: `v${manifest.version}`,
  commit: "unknown",
  buildTime: "unknown",
  compiler: "none",
  /** Version in the pinned WASM package, so it is known before a thread has loaded SQLite. */
  sqliteVersion: "3.55.0",
} as const;
