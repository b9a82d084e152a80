import { spawnSync } from "node:child_process";

/** Whether the system has SQLite's own shell, which some tests use as an independent reader and writer of database files. */
export const hasSqlite3: boolean = spawnSync("sqlite3", ["--version"], { stdio: "ignore" }).error === undefined;
