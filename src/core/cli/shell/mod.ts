/** cli/shell: the shell, also as rqlite's: lines of SQL and dot commands for a node. */
export { runShell } from "./run-shell.ts";
export { readScript } from "./script-file.ts";
export { shellOptions } from "./shell-options.ts";
export { withLineFeeds } from "./statement-lines.ts";
