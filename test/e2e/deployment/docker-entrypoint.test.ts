import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { workspace } from "../../support/node-fixture.ts";

const script = join(import.meta.dirname, "../../../deploy/docker-entrypoint.sh");

const listening = ["-http-addr", "0.0.0.0:4001"];
const advertised = ["-http-adv-addr", "db.example:4001"];
const raft = ["-raft-addr", "0.0.0.0:4002", "-raft-adv-addr", "db.example:4002"];
const named = ["-node-id", "db"];
const defaults = [...listening, ...advertised, ...raft, ...named];
const dir = "/rqlite/file/data";

interface EntryCase {
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The arguments of `rqlited`, or the output of another command. */
  readonly out: readonly string[];
  readonly code?: number;
}

/** Variables and arguments of rqlite's image, and the flags that they become. */
const cases: readonly EntryCase[] = [
  { args: ["run"], out: [...defaults, dir] },
  { args: [], out: [...defaults, dir] },
  { args: ["-fk", "-join", "a:4002,b:4002"], out: [...defaults, "-fk", "-join", "a:4002,b:4002", dir] },
  { args: ["echo", "a b", "-fk"], out: ["a b -fk"] },
  { args: ["-http-addr=:80"], out: [...advertised, ...raft, ...named, "-http-addr=:80", dir] },
  { args: ["--http-addr=:80"], out: [...defaults, "--http-addr=:80", dir] },
  { args: ["-node-id", "n 1"], out: [...listening, ...advertised, ...raft, "-node-id", "n 1", dir] },
  {
    args: ["run"],
    env: {
      HTTP_ADDR: "a:1",
      HTTP_ADV_ADDR: "b:2",
      RAFT_ADDR: "c:3",
      RAFT_ADV_ADDR: "d:4",
      NODE_ID: "e",
      DATA_DIR: "/f g",
    },
    out: [
      "-http-addr",
      "a:1",
      "-http-adv-addr",
      "b:2",
      "-raft-addr",
      "c:3",
      "-raft-adv-addr",
      "d:4",
      "-node-id",
      "e",
      "/f g",
    ],
  },
  { args: ["run"], env: { ENABLE_FK: "0", START_DELAY: "0" }, out: ["-fk", ...defaults, dir] },
  {
    args: ["run"],
    env: { START_DELAY: "abc" },
    out: [`START_DELAY must be a time such as 5 or 2m, not "abc"`],
    code: 1,
  },
  { args: ["run"], env: { START_DELAY: "0.0s" }, out: [...defaults, dir] },
  { args: ["run"], env: { SQLITE_EXTENSIONS: "icu, misc" }, out: ["SQLite extension icu does not exist"], code: 1 },
  {
    args: ["run"],
    env: { SQLITE_EXTENSIONS: "sqlite-vec, sqlean" },
    out: ["-extensions=vector,crypto,regexp,stats,text,uuid", ...defaults, dir],
  },
  {
    args: ["run"],
    env: { CUSTOM_SQLITE_EXTENSIONS_PATH: "/ext" },
    out: ["-extensions-path=/ext", ...defaults, dir],
  },
  {
    args: ["-extensions-path=/a"],
    env: { CUSTOM_SQLITE_EXTENSIONS_PATH: "/ext" },
    out: ["Setting both -extensions-path and CUSTOM_SQLITE_EXTENSIONS_PATH is not allowed"],
    code: 1,
  },
];

test("the Docker entrypoint turns arguments and environment variables into flags as rqlite's image does", () => {
  const bin = workspace();
  const program = (name: string, lines: string): void =>
    writeFileSync(join(bin, name), `#!/bin/sh\n${lines}\n`, { mode: 0o755 });
  program("rqlited", `printf '%s\\n' "$@"`);
  program("hostname", `[ "$1" = -f ] && echo db.example || echo db`);
  for (const { args, env, out, code = 0 } of cases) {
    const output = spawnSync("sh", [script, ...args], {
      encoding: "utf8",
      env: { PATH: `${bin}:/usr/bin:/bin`, ...env },
    });
    expect.soft(output.stderr).toBe("");
    expect.soft(output.stdout.trimEnd().split("\n"), JSON.stringify({ args, env })).toEqual(out);
    expect.soft(output.status).toBe(code);
  }
});
