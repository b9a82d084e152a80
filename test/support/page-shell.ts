/** Runs the commands of a documentation page, as a reader would, in a directory and on ports of the test's own. */
import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { freePort } from "./free-port.ts";
import { commandFor } from "./server-process.ts";

const root = join(import.meta.dirname, "../..");

/** The definition of the shell function `admin`, to which other pages link. */
export const adminFunction =
  readFileSync(join(root, "docs/clustering.md"), "utf8").match(/^admin\(\) .*\n/m)?.[0] ?? "";

/** A shell that runs one block of commands after another, with this checkout as `quolite`. Its children end with the test. */
export class PageShell {
  readonly #process: ChildProcess;
  #output = "";

  constructor(dir: string) {
    const shell = spawn("sh", [], { cwd: dir, detached: true, stdio: ["pipe", "pipe", "pipe"] });
    for (const stream of [shell.stdout, shell.stderr])
      stream?.on("data", (bytes: Buffer) => {
        this.#output += bytes.toString();
      });
    this.#process = shell;
    shell.stdin?.write(`quolite() { ${commandFor("node", "src/runtime/node/main.ts").join(" ")} "$@"; }\n`);
    onTestFinished(() => {
      if (shell.pid !== undefined) process.kill(-shell.pid, "SIGKILL");
    });
  }

  /** All output of the shell and its children. */
  get output(): string {
    return this.#output;
  }

  /** Runs the commands and returns their output. Fails if one of them fails. */
  async run(commands: string): Promise<string> {
    const before = this.#output.length;
    const block = `{\nset -e\n${commands.trimEnd()}\nset +e\n} && echo well-done || echo gone-wrong\n`;
    this.#process.stdin?.write(block);
    const output = (): string => this.#output.slice(before);
    await expect.poll(output, { timeout: 200_000, interval: 20 }).toMatch(/well-done|gone-wrong/);
    expect(output()).toContain("well-done");
    return output();
  }
}

export interface PageCommands {
  /** The page's `sh` blocks, in order. */
  readonly blocks: readonly string[];
  /** Returns the `sh` blocks between a heading and the next one. Throws if there are none. */
  under(heading: string): readonly string[];
  /** Returns the free port that replaces a port of the page, such as 4001. */
  port(named: number): number;
}

/** Reads the `sh` blocks of a page. Ports 4000 to 4006 become free ones, and `npm start` starts this checkout. */
export async function commandsOf(page: string, samePortsAs?: PageCommands): Promise<PageCommands> {
  const ports = new Map<string, number>();
  for (let port = 4000; port <= 4006; port++) ports.set(String(port), samePortsAs?.port(port) ?? (await freePort()));
  const start = commandFor("node", "src/runtime/node/main.ts").join(" ");
  const text = readFileSync(join(root, page), "utf8");
  const blocksIn = (part: string) =>
    [...part.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, block = ""]) =>
      block
        .replace(/\b400[0-6]\b/g, (port) => String(ports.get(port)))
        .replace("node_modules/.bin/", `${root}/node_modules/.bin/`)
        .replace(/\bnpm start( --)?/g, start),
    );
  const under = (heading: string): readonly string[] => {
    const blocks = blocksIn(text.split(/^##+ /m).find((section) => section.startsWith(`${heading}\n`)) ?? "");
    if (blocks.length === 0) throw new Error(`${page} has no commands under "${heading}"`);
    return blocks;
  };
  return { blocks: blocksIn(text), under, port: (named) => ports.get(String(named)) ?? 0 };
}
