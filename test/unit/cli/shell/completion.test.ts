import { expect, test } from "vitest";
import { ApiClient } from "../../../../src/core/cli/shell/api-client.ts";
import { Completion } from "../../../../src/core/cli/shell/completion.ts";
import { Session } from "../../../../src/core/cli/shell/session.ts";
import { readShellOptions } from "../../../../src/core/cli/shell/shell-options.ts";
import { oneLine } from "../../../../src/core/cli/shell/statement-text.ts";
import { outputsOf } from "../../../../src/runtime/shared/outputs.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

/** A shell whose node has the tables `foo(id, name)` and `my täble(näme)`. */
function completionOf(os = "linux", isRqlite = true): Completion {
  const options = readShellOptions([], undefined);
  if (!options.ok || options.value.type !== "run") throw new Error("no options are valid");
  const values = [
    ["foo", null],
    ["my täble", null],
    ["id", "foo"],
    ["name", "foo"],
    ["näme", "my täble"],
  ];
  const httpClient = {
    request: async () => {
      const body = new Response(JSON.stringify({ results: [{ columns: ["name", "table"], values }] })).body;
      return { status: 200, statusText: "OK", headers: new Map(), body: body ?? new ReadableStream() };
    },
  };
  const timers = { after: () => () => undefined, soon: () => undefined };
  const clock = { nowMs: () => 0, monotonicMs: () => 0 };
  const client = new ApiClient(
    { httpClient, timers, clock, entropy: { fill: () => undefined }, log: () => undefined },
    options.value.settings,
    null,
  );
  const files = new FaultyFiles();
  files.put("dumps/a.sql", new Uint8Array(0));
  files.put("dumps\\/b.sql", new Uint8Array(0));
  return new Completion(
    new Session(client, files, {
      os,
      outputs: outputsOf(files),
      isRqlite,
      clock,
      errorLabel: "ERR!",
      print: () => undefined,
      printAside: null,
      window: () => null,
      openBrowser: async () => ({ ok: true, value: null }),
      confirms: async () => true,
    }),
  );
}

test.each([
  [".mo", [".mode"]],
  [".mode c", ["column", "csv"]],
  [".read dumps/", ["dumps/a.sql"]],
  ["SELECT * FROM ", ["foo", '"my täble"']],
  ["select * from m", ['"my täble"']],
  ["SELECT foo.", ["id", "name"]],
  ["SELECT nä", ["näme"]],
  ["SELECT [it's] FROM /* a */ \"m", ['"my täble"']],
  ["SELECT 'from ", []],
  ["SELECT 1 -- fo", []],
  ["sel", ["select"]],
  ["SELECT 1 ", []],
])("the shell completes %j with %j", async (line, words) => {
  expect((await completionOf().suggest(line)).words).toEqual(words);
});

test("the shell joins a statement into one line, unless a line break is in a string or ends a comment", () => {
  expect(oneLine("SELECT 'a b',\n  2\nFROM t")).toBe("SELECT 'a b', 2 FROM t");
  expect(oneLine("SELECT 'a\nb'")).toBeNull();
  expect(oneLine("SELECT 1 -- one\n, 2")).toBeNull();
});

test("the shell's path completion treats a backslash as a separator only on Windows", async () => {
  expect((await completionOf("windows").suggest(".read dumps\\b")).words).toEqual(["dumps\\b.sql"]);
  expect((await completionOf().suggest(".read dumps\\b")).words).toEqual([]);
});

test.each([
  [".gu", [".guests"]],
  [".tokens c", ["create"]],
  [".tokens create rep", []],
  [".tokens create till rep", ["replicate"]],
  [".tokens create till query,rep", ["query,replicate"]],
])("quolite's own shell completes %j", async (line, words) => {
  expect((await completionOf("linux", false).suggest(line)).words).toEqual(words);
});
