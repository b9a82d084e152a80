import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";

/** Runs one command of a scenario and returns its output. */
export type RunCommand = (words: readonly string[]) => readonly string[];

/**
 * Plays a scenario and returns the text with the actual output. Lines that begin with `> ` are commands, and their
 * output follows. Empty lines and lines that begin with `#` are for readers.
 */
export function playScenario(text: string, run: RunCommand): string {
  const played: string[] = [];
  for (const line of text.split("\n")) {
    if (line === "" || line.startsWith("#")) played.push(line);
    if (!line.startsWith("> ")) continue;
    played.push(line);
    const words = line.slice(2).split(" ");
    for (const outcome of run(words)) played.push(`  ${outcome}`);
  }
  return played.join("\n");
}

/** If set, the files are rewritten, and the diff shows the changes. */
const rewrite = process.env.UPDATE_SCENARIOS === "1";

/** Returns the file's name, followed by the sentence in its first line: "raft-lone: a single voter becomes …". */
function titleOf(name: string, text: string): string {
  const sentence = /^# (.+)\.\r?\n/.exec(text)?.[1];
  if (sentence === undefined) throw new Error(`${name} must begin with a comment that is one complete sentence`);
  return `${basename(name, ".txt")}: ${sentence.charAt(0).toLowerCase()}${sentence.slice(1)}`;
}

/**
 * Returns the scenarios of a directory whose names begin with `prefix`. `expected` returns the text that the played one
 * must equal.
 */
export function scenariosIn(
  dir: string,
  prefix: string,
): readonly {
  readonly title: string;
  readonly text: string;
  readonly expected: (played: string) => string;
}[] {
  const names = readdirSync(dir).filter((name) => name.startsWith(prefix) && name.endsWith(".txt"));
  return names.sort().map((name) => {
    const path = join(dir, name);
    const expected = (played: string): string => {
      if (!rewrite) return readFileSync(path, "utf8");
      writeFileSync(path, played);
      return played;
    };
    const text = readFileSync(path, "utf8");
    return { title: titleOf(name, text), text, expected };
  });
}
