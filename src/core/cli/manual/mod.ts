/** cli/manual: help, shell completions and the man page, made from the tables of commands and options. */
export { completedShells, completionFor } from "./completions.ts";
export { commandHelp, type DocumentedCommand, type Guide, overview, readGuide } from "./guide.ts";
export { manPage } from "./man-page.ts";
