import { describe, expect, test } from "vitest";
import { checkTidy } from "../../scripts/check/tidy.ts";

const messages = (path: string, text: string): string =>
  checkTidy([{ path, text }])
    .map((finding) => `${finding.line}: ${finding.message}`)
    .join("\n");

describe("banned code", () => {
  test.each([
    ["src/core/consensus/raft/a.ts", "const t = Date.now();", "use the Clock port"],
    ["src/core/consensus/raft/a.ts", "const t = new Date();", "use the Clock port"],
    ["src/core/consensus/raft/a.ts", "const t = performance.now();", "use the Clock port"],
    ["src/core/consensus/raft/a.ts", "const r = Math.random();", "use the Entropy port"],
    ["src/core/consensus/raft/a.ts", "crypto.getRandomValues(bytes);", "use the Entropy port"],
    ["src/core/cluster/host/a.ts", "console.log(1);", "use the Logger port"],
    ["src/core/cluster/host/a.ts", "setTimeout(f, 1);", "use the Timers port"],
    ["src/core/cluster/host/a.ts", "process.exit(1);", "through a port"],
    ["src/core/api/http/a.ts", "const b = Buffer.from(text);", "through a port"],
    ["src/core/storage/writer/a.ts", "await fetch(url);", "use a port"],
    ["src/core/consensus/raft/a.ts", "const f = async () => 1;", "emit the work as an output"],
    ["src/core/consensus/raft/a.ts", "const x = y as unknown as Z;", "type guard"],
    ["src/core/consensus/raft/a.ts", "interface A { timeout: number }", "needs its unit"],
    ["src/core/sql/executor/a.ts", "{ this.context.runWatched(sql); }", "the result of this SQL is dropped"],
    ["src/core/storage/writer/a.ts", "if (isOpen) connection.run(sql);", "the result of this SQL is dropped"],
    ["src/runtime/node/a.ts", "// @ts-ignore", "fix the type"],
    ["src/core/server/a.ts", 'const a = call.format === "databases";', "only SQL has a format"],
    ["scripts/a.ts", "// TODO: later", "finish it now"],
    ["test/unit/a.test.ts", "const folder = '/root/data/';", "no path of one machine"],
    ["src/core/consensus/raft/a.ts", "const a = 1; ", "white space"],
    ["src/core/consensus/raft/logUtils.ts", "", "kebab-case"],
    ["src/core/consensus/raft/log-utils.ts", "", "the concept that it holds"],
    ["src/core/consensus/raft/a.ts", "\n".repeat(1000), "split the file by concept"],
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
    ["src/core/api/http/a.ts", "const a = /^(?:GET|DELETE) selected/i;"],
    ["src/core/consensus/raft/a.ts", "// Date.now() is banned here"],
    ["src/core/consensus/raft/a.ts", `const text = "console.log";`],
    ["src/core/consensus/raft/a.ts", "/** When the term changes, the vote is reset. */"],
    ["src/core/consensus/raft/a.ts", "const departing = 1;"],
    ["src/core/consensus/raft/a.ts", "\n".repeat(900)],
    ["src/core/consensus/raft/a.ts", "const date = new Date(nowMs);"],
    ["src/core/api/http/a.ts", "app.fetch(request);"],
    ["src/core/cluster/host/a.ts", "const x = async () => 1;"],
    ["src/runtime/node/clock.ts", "const nowMs = Date.now();"],
    ["src/core/consensus/raft/a.ts", "interface A { timeoutMs: number }"],
  ])("the convention check accepts in %s: %s", (path, text) => expect(messages(path, text)).toBe(""));
});

test("the convention check reports the line number of each finding", () => {
  expect(messages("src/core/consensus/raft/a.ts", "const a = 1;\n\nconst b = Date.now();\n")).toMatch(/^3: /);
});
