import { moveToGuestAdvice, nearest } from "../base/mod.ts";
import { nodeFlags } from "../config/mod.ts";
import type { NodeOptions } from "./node-options.ts";

/** Returns the name of the option for a flag: `raftAddr` for `raft-addr`. */
export const optionName = (flag: string): string => flag.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());

const optionNames = nodeFlags.flatMap(({ names }) => names.map((name) => optionName(name.slice(1))));

/** Returns an error message for the first unknown option, or null if all are known. */
export function unknownOption(options: object): string | null {
  const unknown = Object.entries(options).find(
    ([name, value]) => value !== undefined && !optionNames.includes(name),
  )?.[0];
  if (unknown === undefined) return null;
  if (unknown === "raftOutboundOnly") return `raftOutboundOnly has been removed: ${moveToGuestAdvice}`;
  const similar = nearest(unknown, optionNames);
  return `there is no option ${unknown}${similar === null ? "" : `, did you mean ${similar}?`}`;
}

/** Converts options to a node's command line. Arrays are joined with commas. */
export const flagsOf = (options: NodeOptions): readonly string[] =>
  Object.entries(options)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `-${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}=${value}`);

/** Rewrites a node's error message to name options instead of flags. */
export const optionError = (error: string): string =>
  error
    .replace(/^fatal: /, "")
    .replace(/ \(quolite -h lists all flags\)\n(?=(.?))/, (_, more) => more && "; ")
    .replace(/(?<= |^)(?:flag )?-([a-z-]+)/g, (text, flag) => {
      const name = optionName(flag);
      return optionNames.includes(name) ? name : text;
    })
    .trim();
