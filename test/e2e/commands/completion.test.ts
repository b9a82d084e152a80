import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { workspace } from "../../support/node-fixture.ts";
import { commandFor } from "../../support/server-process.ts";

/** Runs a program of the system. Returns null if it is not installed. */
function run(program: string, args: readonly string[], input?: string): string | null {
  const { error, stdout, stderr } = spawnSync(program, args, { encoding: "utf8", timeout: 60_000, input });
  if (error !== undefined && "code" in error && error.code === "ENOENT") return null;
  return stdout + stderr;
}

function quolite(...line: string[]): string {
  const [program = "", ...args] = commandFor("node", "src/runtime/node/main.ts");
  return run(program, [...args, ...line]) ?? "";
}

/** Beginnings of command lines, and the words that complete the last one. */
const cases: readonly (readonly [line: string, completed: readonly string[]])[] = [
  ["quolite pe", ["peers"]],
  ["quolite completion ", ["bash", "fish", "zsh"]],
  ["quolite -http-ad", ["-http-addr", "-http-adv-addr"]],
  ["quolite -disco-mode d", ["dns", "dns-srv"]],
  ["quolite repair -join-a", ["-join-as", "-join-attempts"]],
  ["quolite sql --h", ["--help", "--host", "--http-timeout"]],
  ["quolite bench -ur", ["-url"]],
  ["rqlited -raft-log-level I", ["INFO"]],
  ["rqlite -s ", ["http", "https"]],
];

test("bash completes commands, flags and their values", () => {
  const lines = cases.map(([line]) => {
    const words = line.split(" ").map((word) => `'${word}'`);
    return `COMP_WORDS=(${words.join(" ")}); COMP_CWORD=${words.length - 1}; _quolite ${words[0]}; echo "\${COMPREPLY[*]}"`;
  });
  const output = run("bash", ["-c", `${quolite("completion", "bash")}\n${lines.join("\n")}`]);
  const completed = output?.trimEnd().split("\n");
  expect(completed?.map((line) => line.split(" ").sort())).toEqual(cases.map(([, words]) => words));
});

test("fish completes commands, flags and their values", (context) => {
  const lines = cases.map(([line]) => `complete -C '${line}' | string split -f1 \\t | string join ' '`);
  const output = run("fish", ["--no-config", "-c", `${quolite("completion", "fish")}\n${lines.join("\n")}`]);
  if (output === null) return context.skip("fish is not installed");
  expect(output.trimEnd().split("\n")).toEqual(cases.map(([, words]) => words.join(" ")));
});

test("zsh completes commands, flags and their values", (context) => {
  const script = join(workspace(), "_quolite");
  writeFileSync(script, quolite("completion", "zsh"));
  // Only an interactive shell completes, so this one runs another in a terminal. The pattern waits for its output.
  const completed = cases
    .filter(([, words]) => words.length === 1)
    .map(([line, [word]]) => [line, `${line.slice(0, line.lastIndexOf(" "))} ${word}`] as const);
  const steps = completed.map(
    ([line, whole]) => `zpty -w -n z $'${line}\\t'; zpty -r z out '*${whole}*'; echo '${whole}'
zpty -w -n z $'\\x15'`,
  );
  const output = run("zsh", [
    "-fc",
    `zmodload zsh/zpty; zpty z zsh -fi
zpty -w z 'unsetopt beep; autoload -U compinit; compinit -u -D; source ${script}; echo rea""dy'
zpty -r z out '*ready*'
${steps.join("\n")}
zpty -d z`,
  ]);
  if (output === null) return context.skip("zsh is not installed");
  expect(output).toBe(completed.map(([, whole]) => `${whole}\n`).join(""));
});

test("the output of quolite man renders in groff without warnings", (context) => {
  const page = quolite("man");
  const output = run("groff", ["-man", "-ww", "-Tutf8", "-P-cbou"], page);
  if (output === null) return context.skip("groff is not installed");
  expect(output).toMatch(/^QUOLITE\(1\)/);
  expect(output).not.toMatch(/warning|error:/);
  for (const part of ["quolite check [-salvage FILE] [DIR]", "-http-addr HOST:PORT", "-H, --host HOST"])
    expect(output).toContain(part);
});
