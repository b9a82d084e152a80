import { describe, expect, test } from "vitest";
import { checkTidy } from "../../scripts/check/tidy.ts";

const messages = (path: string, text: string): string =>
  checkTidy([{ path, text }])
    .map((finding) => `${finding.line}: ${finding.message}`)
    .join("\n");

describe("banned code", () => {
  test.each([
    ["src/core/consensus/raft/a.ts", "const t = new Date();", "use the Clock port"],
    ["src/core/consensus/raft/a.ts", "const f = async () => 1;", "emit the work as an output"],
    ["src/core/consensus/raft/a.ts", "const x = y as unknown as Z;", "type guard"],
    ["src/core/consensus/raft/a.ts", "interface A { timeout: number }", "needs its unit"],
    ["src/core/sql/executor/a.ts", "{ this.context.runWatched(sql); }", "the result of this SQL is dropped"],
    ["src/core/storage/writer/a.ts", "if (isOpen) connection.run(sql);", "the result of this SQL is dropped"],
    ["src/console/a.ts", "const sum = Math.sumPrecise(values);", "not every runtime"],
    ["src/runtime/node/a.ts", "if (Error.isError(thrown)) throw thrown;", "not every runtime"],
    ["src/console/a.ts", "const text = atob(blob);", "Uint8Array.fromBase64"],
    ["src/core/auth/a.ts", "const encoded = btoa(text);", "toBase64"],
    ["src/runtime/node/a.ts", "// @ts-ignore", "fix the type"],
    ["src/core/server/a.ts", 'const a = call.format === "databases";', "only SQL has a format"],
    ["scripts/a.ts", "// TODO: later", "finish it now"],
    ["test/unit/a.test.ts", "const folder = '/root/data/';", "no path of one machine"],
    ["src/core/consensus/raft/a.ts", "const a = 1; ", "white space"],
    ["src/core/consensus/raft/log-utils.ts", "", "the concept that it holds"],
    ["src/runtime/http/a.ts", "class PartingServer {}", "the field's own term"],
    ["src/core/client/a.ts", String.raw`const a = /^\s*select\b/i.test(sql);`, "use sql/words"],
    ["src/core/sql/dump/a.ts", String.raw`const a = /\bAUTOINCREMENT\b/;`, "use sql/words"],
    ["src/console/a.ts", 'const a = new RegExp("^pragma ", "is");', "use sql/words"],
    ["src/core/sql/dump/a.ts", "const a = String.raw`^INSERT INTO `;", "use sql/words"],
    ["src/core/cli/shell/a.ts", String.raw`const a = sql.replace(/--[^\n]*/g, "");`, "use sql/words"],
    ["src/core/cli/shell/a.ts", "const a = /'(?:[^']|'')*'/;", "use sql/words"],
    ["src/core/client/a.ts", "const patienceMs = 1;", "the field's own term"],
  ])("the convention check rejects in %s, with an alternative: %s", (path, text, message) =>
    expect(messages(path, text)).toContain(message),
  );
});

describe("allowed code", () => {
  test.each([
    ["src/core/cli/shell/a.ts", "const a = /^create table /.test(codeOf(sql));"],
    ["src/core/sql/executor/a.ts", "{ void connection.run(sql); return connection.run(sql); }"],
    ["src/core/sql/words/a.ts", "const a = /^select/i;"],
    ["src/core/sql/vectors/a.ts", "const code = atob(distancesWasm);"],
    ["src/core/api/http/a.ts", "const a = /^(?:GET|DELETE) selected/i;"],
    ["src/core/consensus/raft/a.ts", "// new Date() is banned here"],
    ["src/core/consensus/raft/a.ts", `const text = "new Date()";`],
    ["src/core/consensus/raft/a.ts", "/** When the term changes, the vote is reset. */"],
    ["src/core/consensus/raft/a.ts", "const departing = 1;"],
    ["src/core/consensus/raft/a.ts", "const date = new Date(nowMs);"],
    ["src/core/cluster/host/a.ts", "const x = async () => 1;"],
    ["src/core/consensus/raft/a.ts", "interface A { timeoutMs: number }"],
  ])("the convention check accepts in %s: %s", (path, text) => expect(messages(path, text)).toBe(""));
});

test("the convention check reports the line number of each finding", () => {
  expect(messages("src/core/consensus/raft/a.ts", "const a = 1;\n\nconst b = new Date();\n")).toMatch(/^3: /);
});
