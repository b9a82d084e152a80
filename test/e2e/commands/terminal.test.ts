/** The shell as a person at a terminal sees it. tmux is the terminal. */

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startNode, workspace } from "../../support/node-fixture.ts";
import { commandFor } from "../../support/server-process.ts";
import { anyRuntime, runtimesFor } from "../../support/tier.ts";

const hasTmux = spawnSync("tmux", ["-V"]).error === undefined;

/** A terminal of 46 columns that runs one command. */
class Pane {
  readonly #socket: string;

  constructor(tempDir: string, command: readonly string[]) {
    this.#socket = join(tempDir, "tmux");
    const program = [`HOME=${tempDir}`, "TERM=screen", ...command].map((word) => `'${word}'`).join(" ");
    this.#tmux("-f", "/dev/null", "new-session", "-d", "-x", "46", "-y", "40", `env ${program}; read -r`);
    onTestFinished(() => void this.#tmux("kill-server"));
  }

  /** Presses keys, by tmux's names. */
  press(...keys: string[]): void {
    this.#tmux("send-keys", ...keys);
  }

  paste(text: string): void {
    this.#tmux("set-buffer", text);
    this.#tmux("paste-buffer", "-r");
  }

  /** Waits until the screen ends with these lines. A wrapped line counts as one. */
  async shows(...lines: string[]): Promise<void> {
    await expect
      .poll(() => this.#tmux("capture-pane", "-p", "-J").trimEnd().split(/ *\n/).slice(-lines.length), {
        timeout: 60_000,
      })
      .toEqual(lines);
  }

  #tmux(...args: string[]): string {
    return spawnSync("tmux", ["-u", "-S", this.#socket, ...args], { encoding: "utf8" }).stdout;
  }
}

test.runIf(hasTmux)(
  "the interactive shell supports pasting, history search, line editing and completion in a terminal",
  async () => {
    const { port } = await startNode(anyRuntime);
    for (const runtime of runtimesFor("bun")) await converse(runtime, port);
  },
);

async function converse(runtime: "node" | "bun" | "deno", port: number): Promise<void> {
  const prompt = `127.0.0.1:${port}>`;
  const more = "...>".padStart(prompt.length);
  const pane = new Pane(workspace(), [
    ...commandFor(runtime, `src/runtime/${runtime}/main.ts`),
    "sql",
    "-p",
    String(port),
    "-t",
    "0",
  ]);
  await pane.shows(prompt);
  // Each statement stands before its result, and in the history as one line.
  pane.paste('CREATE TABLE "my täble"(a);\nINSERT INTO\n  "my täble"\n  VALUES(\'日本\');\nSELECT 7\n');
  await pane.shows(
    `${prompt} INSERT INTO`,
    `${more}   "my täble"`,
    `${more}   VALUES('日本');`,
    "1 row affected",
    `${prompt} SELECT 7`,
    "┌───┐",
    "│ 7 │",
    "├───┤",
    "│ 7 │",
    "└───┘",
    prompt,
  );
  pane.press("C-r", "täb", "C-r");
  await pane.shows(`(search 'täb') CREATE TABLE "my täble"(a);`);
  pane.press("C-g");
  await pane.shows("└───┘", prompt);
  pane.press("Up", "Up");
  await pane.shows(`${prompt} INSERT INTO "my täble" VALUES('日本');`);
  // A line that was pasted beyond the edge can be edited.
  pane.press("C-c");
  await pane.shows(`${prompt} INSERT INTO "my täble" VALUES('日本');^C`, prompt);
  pane.paste("SELECT 'abcdefghijklmnopqrstuvwxyz', 10000");
  pane.press("Home", "Delete", "s", "End", "BSpace");
  await pane.shows(
    `${prompt} INSERT INTO "my täble" VALUES('日本');^C`,
    `${prompt} sELECT 'abcdefghijklmnopqrstuvwxyz', 1000`,
  );
  pane.press("C-c");
  pane.press("select * from my", "Tab");
  await pane.shows(`${prompt} select * from "my täble"`);
  pane.press("C-c");
  pane.press('select a from "my', "Tab");
  await pane.shows(`${prompt} select a from "my täble"`);
  pane.press("C-c", "C-l");
  pane.press("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x FROM c) SELECT max(x) FROM c", "Enter");
  pane.press("C-c");
  await pane.shows(prompt);
  pane.press("C-d");
  await pane.shows(`${prompt} bye~`);
}
