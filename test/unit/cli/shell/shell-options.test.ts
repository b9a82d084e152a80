import { describe, expect, test } from "vitest";
import { readShellOptions, type ShellSettings, shellHelp } from "../../../../src/core/cli/shell/shell-options.ts";

function settingsOf(line: string, host?: string): ShellSettings {
  const parsed = readShellOptions(line === "" ? [] : line.split(" "), host);
  if (!parsed.ok || parsed.value.type !== "run") throw new Error(JSON.stringify(parsed));
  return parsed.value.settings;
}

describe("shell option syntax", () => {
  test.each(["-H there -p 1", "-Hthere -p1", "-H=there -p=1", "--host there --port 1", "--host=there --port=1"])(
    "the shell reads the host and port from %s",
    (line) => {
      expect(settingsOf(line).hosts).toEqual(["there:1"]);
    },
  );
  test("the shell accepts combined short flags, and ignores positional arguments", () => {
    expect(settingsOf("word -is https more")).toMatchObject({ insecure: true, scheme: "https" });
    expect(readShellOptions(["-iv"], undefined)).toEqual({ ok: true, value: { type: "version" } });
    expect(settingsOf("-i=no")).toMatchObject({ insecure: false });
  });
});

test("the shell parses hosts, URL prefix and timeout, and has defaults for them", () => {
  expect(settingsOf("")).toMatchObject({
    hosts: ["127.0.0.1:4001"],
    prefix: "/",
    timeout: { of: "silence", limitMs: 30_000 },
  });
  expect(settingsOf("-H ::1 -a b:2,,c:3 -P db1 -t 5")).toMatchObject({
    hosts: ["[::1]:4001", "b:2", "c:3"],
    prefix: "/db1/",
    timeout: { of: "duration", limitMs: 5_000 },
  });
});

test("the shell uses RQLITE_HOST unless the command line gives a host or port", () => {
  expect(settingsOf("", "https://there:17")).toMatchObject({ hosts: ["there:17"], scheme: "https" });
  expect(settingsOf("", "//there").hosts).toEqual(["there:4001"]);
  expect(settingsOf("-p 1", "//there:17").hosts).toEqual(["127.0.0.1:1"]);
});

test.each([
  ["--nothing", "ERR! undefined option --nothing"],
  ["-x", "ERR! undefined option -x"],
  ["-p abc", "ERR! `abc' couldn't converted to an uint"],
  ["-p 65536", "ERR! value overflow"],
  ["-t 5x", 'ERR! time: invalid duration "5x"'],
  ["-s ftp", "unsupported protocol ftp"],
])('the shell rejects the options %s with "%s"', (line, error) => {
  expect(readShellOptions(line.split(" "), undefined)).toEqual({ ok: false, error });
});

test("the shell's help lists options with their short form, long form and default", () => {
  expect(shellHelp()).toMatch(/^Options:\n\n {2}-h, --help\n {6}/);
  expect(shellHelp()).toContain("  -s, --scheme[=http]\n");
});

test.each([
  ["-d acme", "acme", ""],
  ["-d cert -k key", null, "cert"],
  ["-d cert --client-key=key --database acme", "acme", "cert"],
  ["-d acme --client-cert cert -k key", "acme", "cert"],
])("quolite sql %s selects the database %s", (line, database, certFile) => {
  expect(readShellOptions(line.split(" "), undefined, false)).toMatchObject({
    value: { work: { database }, settings: { certFile } },
  });
});

test.each<[string[], Partial<ShellSettings>]>([
  [["-url", "http://db:4005"], { hosts: ["db:4005"], scheme: "http", user: "" }],
  [["-url=https://ada:p%40ss@db/api"], { hosts: ["db:443"], scheme: "https", user: "ada:p@ss", prefix: "/api/" }],
  [["--url", "[::1]:80,http://other:4006"], { hosts: ["[::1]:80", "other:4006"] }],
  [["-p", "4007", "-url=http://db:4005"], { hosts: ["db:4007"] }],
  [["-url", "db:4005,[::1]:4006"], { hosts: ["db:4005", "[::1]:4006"] }],
  [["-url", "db.example.com"], { hosts: ["db.example.com:80"] }],
  [["-url", "ada:pa*ss@db:4005"], { hosts: ["db:4005"], user: "ada:pa*ss" }],
  [["-url", "values-db:4005"], { hosts: ["values-db:4005"] }],
  [["-url", "a.example.com,b.example.com"], { hosts: ["a.example.com:80", "b.example.com:80"] }],
  [["-url", "db1:4005, db2:4006"], { hosts: ["db1:4005", "db2:4006"] }],
  [["-url", "db1,db2:4001"], { hosts: ["db1:80", "db2:4001"] }],
  [["-url", "db.example.com/sql"], { hosts: ["db.example.com:80"], prefix: "/sql/" }],
  [["-url", "ada:secret@db"], { hosts: ["db:80"], user: "ada:secret" }],
  [["-url", "[::1]"], { hosts: ["[::1]:80"] }],
  [["-url:secret"], { hosts: ["127.0.0.1:4001"], user: "rl:secret" }],
  [["-url"], { hosts: ["127.0.0.1:4001"], user: "rl" }],
])("quolite sql %j tells an address from the user rl", (args, settings) => {
  expect(readShellOptions([...args, "SELECT 1"], undefined, false)).toMatchObject({
    value: { settings, work: { lines: ["SELECT 1"] } },
  });
});

test.each(["VACUUM", "VALUES(1.5)", "SELECT-1.5", "SELECT-1,:1", "SELECT-:1", "SELECT'a:1'", ".tables"])(
  "quolite sql -url %s runs it as the user rl",
  (line) => {
    expect(readShellOptions(["-url", line], undefined, false)).toMatchObject({
      value: { settings: { user: "rl" }, work: { lines: [line] } },
    });
  },
);

test.each(["", "http://", "http://db:port", "http://a:%@db"])("the address %j is refused", (address) => {
  expect(readShellOptions(["-url", address], undefined, false)).toMatchObject({
    error: expect.stringContaining("--url must be"),
  });
});

test.each<[string[], object]>([
  [["-db", "acme", "SELECT 1"], { work: { database: "acme", lines: ["SELECT 1"] } }],
  [["-db", "release-2"], { work: { database: "release-2" } }],
  [["-db=vacuum"], { work: { database: "vacuum" } }],
  [["--db", "vacuum"], { work: { database: "vacuum" } }],
  [["-database", "acme"], { work: { database: "acme" } }],
  [["-db", "VACUUM"], { work: { database: "b", lines: ["VACUUM"] } }],
  [["-db", ".tables"], { work: { database: "b" } }],
  [["-db", "-csv"], { work: { database: "b", mode: "csv" } }],
  [["-db"], { work: { database: "b" } }],
  [["-dbeta"], { work: { database: "beta" } }],
  [["-ca-cert", "./ca.pem"], { settings: { caFile: "./ca.pem" }, work: { lines: [] } }],
  [
    ["-client-cert", "c", "-client-key", "k", "-d", "a"],
    { settings: { certFile: "c", keyFile: "k" }, work: { database: "a" } },
  ],
  [["-c", ""], { type: "run" }],
  [["-c", "/my certs/ca"], { type: "run" }],
  [["-c", "our ca.pem"], { type: "run" }],
  [["-c", "C:\\my certs\\ca"], { type: "run" }],
  [["-c", "update.pem"], { settings: { caFile: "update.pem" } }],
  [["-c", "release ca"], { settings: { caFile: "release ca" } }],
  [["-separator", "-db", "x"], { work: { separator: "-db" } }],
  [["-H", "db:4005"], { settings: { hosts: ["db:4005"] } }],
  [["-host", "[::1]:4005", "-port", "1"], { settings: { hosts: ["[::1]:1"] } }],
  [["-H", "db", "SELECT 1", "-h"], { type: "help" }],
])("quolite sql reads %j", (args, value) => {
  expect(readShellOptions(args, undefined, false, (path) => path === "release ca")).toMatchObject({ value });
});

test.each([
  [["-c", "DELETE FROM t"], 'quolite sql "SQL"'],
  [["-c", "SELEC 1"], 'quolite sql "SQL"'],
  [["-c", "DELET FROM main.t"], 'quolite sql "SQL"'],
  [["-c", "vacum;"], 'quolite sql "SQL"'],
  [["-c", "\\dt"], 'quolite sql "SQL"'],
  [["-cvacuum"], 'quolite sql "SQL"'],
  [["-c", ".tables"], 'quolite sql "SQL"'],
  [["-a", "/* all */ DELETE FROM t"], 'quolite sql "SQL"'],
  [["-h", "db", "SELECT 1"], "-H HOST"],
  [["-h", "10.0.0.1"], "-H HOST"],
  [["http://db:4001"], "-url URL"],
  [["db:4001", "SELECT 1"], "-url URL"],
  [["-H", "https://db"], "-url URL"],
])("quolite sql %j advises %s, and rqlite accepts it", (args, advice) => {
  expect(readShellOptions(args, undefined, false)).toMatchObject({ error: expect.stringContaining(advice) });
  expect(readShellOptions(args, undefined).ok).toBe(true);
});
