import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { describe, expect, onTestFinished, test } from "vitest";
import { saveBody, saveText } from "../../../src/core/cli/shell/shell-files.ts";
import { FileError } from "../../../src/core/ports/mod.ts";
import { files, PosixFiles } from "../../../src/runtime/shared/files.ts";
import { outputsOf } from "../../../src/runtime/shared/outputs.ts";

const outputs = outputsOf(files);
const isRoot = process.getuid?.() === 0;
const nobody = 65_534;
const textOf = (path: string): string => fs.readFileSync(path, "utf8");
const failing = (code: string) => (): never => {
  throw new FileError(code, code);
};

function oldFile(name = "file") {
  const dir = fs.mkdtempSync(join(tmpdir(), "quolite-"));
  onTestFinished(() => {
    fs.chmodSync(dir, 0o700);
    fs.rmSync(dir, { recursive: true });
  });
  const path = join(dir, name);
  fs.writeFileSync(path, "old");
  return { dir, path };
}

/** Writes "new" to an output in a process without root's rights, and then runs `ending`. */
function inProcess(path: string, ending = "output.finish(); output.close()", env = {}) {
  const shared = new URL("../../../src/runtime/shared", import.meta.url);
  const code = `import { files } from "${shared}/files.ts"; import { outputsOf } from "${shared}/outputs.ts";
    if (${isRoot}) process.setuid(${nobody});
    const output = outputsOf(files).replace(process.argv.at(-1)); output.append(Buffer.from("new")); ${ending}`;
  const evaluate = "Deno" in globalThis ? ["eval"] : ["--input-type=module", "-e"];
  return spawnSync(process.execPath, [...evaluate, code, path], { encoding: "utf8", env });
}

describe.skipIf(process.platform === "win32").each(["replace", "replaceDatabase"] as const)("%s", (how) => {
  test("an unfinished output changes nothing, and a finished one keeps the mode and owner, also with the longest name", () => {
    const { dir, path } = oldFile("語".repeat(85));
    fs.chmodSync(path, 0o660);
    if (isRoot) fs.chownSync(path, nobody, nobody);
    const { mode, uid, gid } = fs.statSync(path);
    const output = outputs[how](path);
    output.append(Buffer.from("half"));
    output.close();
    expect(textOf(path)).toBe("old");
    saveText(outputs[how](path), "new");
    expect(textOf(path)).toBe("new");
    expect(fs.statSync(path)).toMatchObject({ mode, uid, gid });
    expect(fs.readdirSync(dir)).toHaveLength(1);
  });

  test("the draft is synced before the old file changes, and the directory afterwards", () => {
    const { dir, path } = oldFile();
    const seen: string[] = [];
    const note = (what: string) => (): void =>
      void seen.push(`${what}: ${textOf(path)} of ${fs.readdirSync(dir).length}`);
    saveText(
      outputsOf(new PosixFiles({ ...fs, fdatasyncSync: note("file"), fsyncSync: note("dir") }))[how](path),
      "new",
    );
    expect(seen).toEqual(["file: old of 2", "dir: new of 1"]);
  });

  test("the old file is never written to, so other hard links keep it whole", () => {
    const { path } = oldFile();
    fs.linkSync(path, `${path}2`);
    saveText(outputs[how](path), "n");
    expect([textOf(path), textOf(`${path}2`)]).toEqual(["n", "old"]);
  });

  test("a new file is private", () => {
    const path = join(oldFile().dir, "new");
    saveText(outputs[how](path), "new");
    expect(fs.statSync(path).mode & 0o777).toBe(0o600);
  });

  test("a database's old WAL and journal are removed", () => {
    const { dir, path } = oldFile();
    for (const ending of ["-wal", "-shm", "-journal"]) fs.writeFileSync(path + ending, "stale");
    const output = outputs[how](path);
    output.finish(true);
    output.close();
    expect(fs.readdirSync(dir)).toEqual(["file"]);
  });

  test("a node's files are refused, but not a db.sqlite elsewhere, or another file beside them", () => {
    const { dir, path } = oldFile("db.sqlite");
    saveText(outputs[how](path), "an application's");
    fs.mkdirSync(join(dir, "raft"));
    fs.writeFileSync(join(dir, "raft/node.json"), "{}");
    for (const name of ["db.sqlite", "raft/node.json", "image-7.sqlite"])
      for (const write of [outputs[how], outputs.overwrite])
        expect(() => write(join(dir, name))).toThrow("belongs to a node's data directory");
    expect(textOf(path)).toBe("an application's");
    saveText(outputs[how](join(dir, "backup.sqlite")), "new");
  });

  test("a named pipe receives the contents", () => {
    const pipe = join(oldFile().dir, "pipe");
    execFileSync("mkfifo", [pipe]);
    const reader = fs.openSync(pipe, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
    onTestFinished(() => fs.closeSync(reader));
    saveText(outputs[how](pipe), "new");
    expect(fs.readFileSync(reader, "utf8")).toBe("new");
  });

  test("a mount point is overwritten, and the draft is kept if that fails", () => {
    const { dir, path } = oldFile();
    const mounted = { ...fs, renameSync: failing("EBUSY") };
    saveText(outputsOf(new PosixFiles(mounted))[how](path), "longer");
    expect([textOf(path), fs.readdirSync(dir)]).toEqual(["longer", ["file"]]);
    const broken = outputsOf(new PosixFiles({ ...mounted, ftruncateSync: failing("EIO") }));
    expect(() => saveText(broken[how](path), "new")).toThrow("has the whole download");
    expect(fs.readdirSync(dir).map((name) => textOf(join(dir, name)))).toContain("new");
  });
});

describe.skipIf(process.platform === "win32")("a download into a file that can't be renamed", () => {
  const mounted = { ...fs, renameSync: failing("EBUSY") };
  const outputs = outputsOf(new PosixFiles(mounted));
  const contentsOf = (dir: string): Record<string, string> =>
    Object.fromEntries(fs.readdirSync(dir).map((name) => [name.replace(/\.\w{8}\./, "."), textOf(join(dir, name))]));

  test.each([
    ["empty", ""],
    ["shorter", "o"],
    ["equally long", "old"],
    ["longer", "old".repeat(200_000)],
  ])("a program that holds the %s file open reads the download", (_, old) => {
    const { dir, path } = oldFile();
    fs.writeFileSync(path, old);
    const held = fs.openSync(path, "r");
    onTestFinished(() => fs.closeSync(held));
    saveText(outputs.replace(path), "new");
    expect([fs.readFileSync(held, "utf8"), contentsOf(dir)]).toEqual(["new", { file: "new" }]);
  });

  test("a file that is removed during the download is created anew", () => {
    const { dir, path } = oldFile();
    const output = outputsOf(files).replace(path);
    fs.rmSync(path);
    saveText(output, "new");
    expect(contentsOf(dir)).toEqual({ file: "new" });
  });

  test.each([
    ["grows", 3, "unchanged", "old"],
    ["is overwritten", 0, "incomplete", "older"],
  ])("a write that fails while the file %s keeps the draft and names it", (_, failingPosition, state, left) => {
    const { dir, path } = oldFile();
    const { ino } = fs.statSync(path);
    const writeSync = (
      descriptor: number,
      bytes: Uint8Array,
      offset: number,
      length: number,
      position: number,
    ): number =>
      fs.fstatSync(descriptor).ino === ino && position === failingPosition
        ? failing("ENOSPC")()
        : fs.writeSync(descriptor, bytes, offset, length, position);
    const output = outputsOf(new PosixFiles({ ...mounted, writeSync: writeSync as typeof fs.writeSync })).replace(path);
    const draft = join(dir, fs.readdirSync(dir).find((name) => name !== "file") ?? "");
    expect(() => saveText(output, "newer")).toThrow(`${path} is ${state}, but ${draft} has the whole download`);
    expect(contentsOf(dir)).toEqual({ file: left, "file.tmp": "newer" });
  });

  const companions = { "file-wal": "stale", "file-shm": "stale", "file-journal": "stale" };
  test.each([
    ["a database blanks", "SQLite format 3\0".padEnd(512, "\0"), { "file-wal": "", "file-shm": "\0".repeat(96) }],
    ["a dump keeps", "BEGIN TRANSACTION; COMMIT;", companions],
  ])("%s the files that SQLite would take for its WAL and journal", async (_, text, kept) => {
    const { dir, path } = oldFile();
    for (const [name, stale] of Object.entries(companions)) fs.writeFileSync(join(dir, name), stale);
    await saveBody(
      outputs.replace(path),
      {
        status: 200,
        statusText: "",
        headers: new Map(),
        body: new Blob([text]).stream(),
      },
      text.startsWith("SQLite") ? "database" : "dump",
    );
    expect(contentsOf(dir)).toEqual({ file: text, ...kept });
  });

  test("a connection to the old database reads the new one, and leaves it intact when it writes", () => {
    const { dir } = oldFile();
    const create = (name: string, rows: number): DatabaseSync => {
      const db = new DatabaseSync(join(dir, name));
      db.exec(`PRAGMA journal_mode=WAL; CREATE TABLE t(a);
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${rows}) INSERT INTO t SELECT zeroblob(100) FROM n`);
      return db;
    };
    const stateOf = (db: DatabaseSync): unknown =>
      db.prepare("SELECT (SELECT count(*) FROM t) AS count, * FROM pragma_integrity_check").get();
    create("new.db", 500).close();
    using held = create("old.db", 100);
    const output = outputs.replace(join(dir, "old.db"));
    output.append(fs.readFileSync(join(dir, "new.db")));
    output.finish(true);
    output.close();
    expect(stateOf(held)).toEqual({ count: 500, integrity_check: "ok" });
    held.exec("INSERT INTO t VALUES(1)");
    using other = new DatabaseSync(join(dir, "old.db"));
    expect(stateOf(other)).toEqual({ count: 501, integrity_check: "ok" });
  });

  test("Ctrl-C during the copy ends the process only when the file is whole", () => {
    const { dir, path } = oldFile();
    fs.chmodSync(path, 0o666);
    fs.chmodSync(dir, 0o555);
    const interrupted = `const readAt = output.handle.readAt.bind(output.handle);
      output.handle.readAt = (...given) => (process.kill(process.pid, "SIGINT"), readAt(...given));
      output.finish(); output.close(); setTimeout(() => {}, 20_000)`;
    expect([inProcess(path, interrupted).signal, contentsOf(dir)]).toEqual(["SIGINT", { file: "new" }]);
  });

  test("a stale WAL in a read-only directory is emptied", () => {
    const { dir, path } = oldFile();
    fs.writeFileSync(`${path}-wal`, "stale");
    for (const own of [path, `${path}-wal`]) fs.chmodSync(own, 0o666);
    fs.chmodSync(dir, 0o555);
    expect(inProcess(path, "output.finish(true); output.close()").stderr).toBe("");
    expect(contentsOf(dir)).toEqual({ file: "new", "file-wal": "" });
  });
});

describe.skipIf(process.platform === "win32")("symbolic links", () => {
  test.each(["file", "missing", "link", "."])("a restore replaces a link to %s", (target) => {
    const { dir, path } = oldFile();
    const link = join(dir, "link");
    fs.symlinkSync(target, link);
    saveText(outputs.replaceDatabase(link), "new");
    expect([fs.lstatSync(link).isFile(), textOf(link), textOf(path)]).toEqual([true, "new", "old"]);
  });

  test.each(["file", "missing"])("a download follows a link to %s", (target) => {
    const { dir } = oldFile();
    fs.symlinkSync(target, join(dir, "link"));
    saveText(outputs.replace(join(dir, "link")), "new");
    expect([fs.readlinkSync(join(dir, "link")), textOf(join(dir, target))]).toEqual([target, "new"]);
  });
});

describe.skipIf(process.platform === "win32")("in a process of an ordinary user", () => {
  test.each([
    ["a file in a read-only directory is replaced", 0o555, 0o666, {}, "new"],
    ["a file is refused if there is no place for a draft", 0o555, 0o666, { TMPDIR: "/missing" }, "old"],
    ["a read-only file is refused", 0o777, 0o444, {}, "old"],
  ])("%s", (_, dirMode, fileMode, env, text) => {
    const { dir, path } = oldFile();
    fs.chmodSync(path, fileMode);
    fs.chmodSync(dir, dirMode);
    expect(inProcess(path, undefined, env).stderr).toMatch(text === "old" ? /EACCES|Set TMPDIR/ : /^$/);
    expect([textOf(path), fs.statSync(path).uid, fs.readdirSync(dir)]).toEqual([text, process.getuid?.(), ["file"]]);
  });

  test("an empty file is written even if there is no place for a draft", () => {
    const { dir, path } = oldFile();
    fs.truncateSync(path);
    fs.chmodSync(path, 0o666);
    fs.chmodSync(dir, 0o555);
    expect([inProcess(path, undefined, { TMPDIR: "/missing" }).stderr, textOf(path)]).toEqual(["", "new"]);
  });

  test("/dev/stdout is written directly", () => {
    expect(inProcess("/dev/stdout", "output.close(); console.log(output.isStdout)").stdout).toBe("newtrue\n");
  });

  test("Ctrl-C removes the draft, and still ends the process", () => {
    const { dir, path } = oldFile();
    for (const own of [dir, path]) fs.chmodSync(own, 0o777);
    const { signal } = inProcess(path, 'process.kill(process.pid, "SIGINT"); setTimeout(() => {}, 20_000)');
    expect([signal, textOf(path), fs.readdirSync(dir)]).toEqual(["SIGINT", "old", ["file"]]);
  });
});
