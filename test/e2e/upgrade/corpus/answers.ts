/** The answers of a program to the corpus: their form, their files, and the values in them that differ between runs. */
import { hash } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { lastCommit } from "../releases.ts";

export const corpusDir: string = join(import.meta.dirname, "../../../fixtures/corpus");

/** The answer to one case, as lines of text. */
export interface Answer {
  readonly name: string;
  readonly lines: readonly string[];
  /** Whether a later release may add lines, such as the members of `/status`. */
  readonly mayGrow?: boolean | undefined;
}

/** A build of quolite: this checkout's, or a release's. */
export interface Subject {
  /** The command `quolite`. */
  readonly program: readonly string[];
  /** The command that runs a TypeScript file, without that file. */
  readonly runtime: readonly string[];
  /** Directory of the npm package. */
  readonly packageDir: string;
}

/** Only values that differ between two runs, or with the version number, belong here. */
const masks: readonly (readonly [RegExp, string])[] = [
  [/(localhost|127\.0\.0\.1|example\.com):(?!400[12]\b)\d+/g, "$1:PORT"],
  [/\/[^\s"']*quolite-corpus-\w+/g, "FOLDER"],
  [/("(?:time|query_duration_ms|commit_timestamp)": ?)[\d.e-]+/g, "$1TIME"],
  [/("time_s": ?)"[^"]+"/g, "$1TIME"],
  [/("(?:raft_index|index|oldest|sequence_number)": ?)\d+/g, "$1NUMBER"],
  [/("(?:tx|baton)": ?)"[^"]+"/g, "$1TOKEN"],
  [/"seq":\d{16},"ticket":"[\da-f]{23}"/g, '"seq":TIME,"ticket":TICKET'],
  [/(?<="id":")\d+-[0-9a-f]+-[0-9a-f]{8}(?=")/g, "WRITE"],
  [/(id: |"id":")\d+(?:\.\d+)?-[0-9a-f]+/g, "$1POSITION"],
  [/(?<=quolite-login-)\d+/g, "PORT"],
  [/(?<=quolite-login-PORT=)[^;]+/g, "TOKEN"],
  [/(?<="id":"n1-)\w+-\w+/g, "ACTIVITY"],
  [/(?<=guest-)[0-9a-f]{16}/g, "ID"],
  [/qlt_[0-9a-f]+/g, "SECRET"],
  [/(?<="id":)\d{16}(?=,"ttl_ms")|(?<=no such lease: )\d{16}/g, "LEASE"],
  [/\b\d{16}( for this idempotency key, found )\d{16}/g, "TIME$1TIME"],
  [/restore point \S+, age \S+/g, "restore point TIME, age TIME"],
  [/(?<="(?:created|expires)":)"[^"]+"/g, "TIME"],
  [/^quolite \S+(?= \(Hrana)/g, "quolite VERSION"],
  [/("version": ?"|-version: )[^"\n]+/g, "$1VERSION"],
];

export const masked = (line: string): string => masks.reduce((text, [value, mask]) => text.replace(value, mask), line);

/** Masks the answers, and numbers those that have the same name. */
export function finished(answers: readonly Answer[]): readonly Answer[] {
  const counts = new Map<string, number>();
  return answers.map(({ name, lines, mayGrow }) => {
    const count = (counts.get(name) ?? 0) + 1;
    counts.set(name, count);
    return { name: count === 1 ? name : `${name} (${count})`, lines: lines.map(masked), mayGrow };
  });
}

/** Splits text into lines. Control characters are escaped, and the middle of a long text is replaced by its hash. */
export function linesOf(text: string): readonly string[] {
  const short = text.length <= 6_000 ? text : `${text.slice(0, 200)}…${hash("sha256", text)}…${text.slice(-200)}`;
  const escaped = (character: string): string => `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return text === "" ? [] : short.split("\n").map((line) => line.replace(/\p{Cc}/gu, escaped));
}

/** Returns a message of libSQL's protobuf as one line. The double after `rows_written` is the statement's duration. */
export function protobufLine(bytes: Buffer): string {
  const text = linesOf(bytes.toString("latin1").replace(/(?<=8\0A).{8}/gs, "TIME"));
  return text.join("\\x0a");
}

const fileOf = (part: string): string => join(corpusDir, lastCommit, `${part}.txt`);

/** Writes the file of a part of the corpus: a heading for each case, and below it the answer behind bars. */
export function writeAnswers(part: string, answers: readonly Answer[]): void {
  const texts = answers.map(({ name, lines }) => [`# ${name}`, ...lines.map((line) => `|${line}`), ""].join("\n"));
  mkdirSync(dirname(fileOf(part)), { recursive: true });
  writeFileSync(fileOf(part), texts.join("\n"));
}

/** Returns the lines of the recorded answers by the names of their cases. */
export function readAnswers(part: string): ReadonlyMap<string, readonly string[]> {
  const texts = readFileSync(fileOf(part), "utf8").slice(0, -1).split("\n\n");
  return new Map(
    texts.map((text) => {
      const [heading = "", ...lines] = text.split("\n");
      return [heading.slice(2), lines.map((line) => line.slice(1))];
    }),
  );
}
