import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { fileNameError, fileUrlOf, homeOf, isAbsolute, parentOf, withSlashes } from "../../../src/core/base/mod.ts";
import { programNamed } from "../../../src/core/ports/mod.ts";

test.each([
  ["C:\\data\\node 1", "C:/data/node 1"],
  ["c:\\", "C:/"],
  ["\\\\server\\share\\data", "//server/share/data"],
  ["\\\\?\\C:\\data", "C:/data"],
  ["\\\\?\\UNC\\server\\share\\data", "//server/share/data"],
  ["\\\\?\\Volume{1}\\data", "//?/Volume{1}/data"],
])("the Windows path %s becomes %s", (path, expected) => {
  expect(withSlashes(path, "windows")).toBe(expected);
  expect(withSlashes(path, "linux")).toBe(path);
});

test.each([
  ["C:/data", true, false],
  ["C:data", false, false],
  ["/data", false, true],
  ["//server/share", true, true],
  ["data", false, false],
])("the path %s is absolute on Windows: %s, and on macOS: %s", (path, onWindows, onMac) => {
  expect([isAbsolute(path, "windows"), isAbsolute(path, "darwin")]).toEqual([onWindows, onMac]);
});

test("the parent of a file in a root directory is that root, also for Windows drives and shares", () => {
  const paths = ["/a", "/a/b", "C:/a", "C:/a/b", "//server/share/a"];
  expect(paths.map(parentOf)).toEqual(["/", "/a", "C:/", "C:/a", "//server/share"]);
});

test.each([
  ["/a b/c:#?%\\.js", "file:///a%20b/c%3A%23%3F%25%5C.js", false],
  ["C:/a b/ü#%.js", "file:///C:/a%20b/%C3%BC%23%25.js", true],
  ["//server/share/a b.js", "file://server/share/a%20b.js", true],
])("the URL of %s is %s, which the runtime reads as that path", (path, url, windows) => {
  expect(fileUrlOf(path)).toBe(url);
  // Deno ignores the option `windows`.
  if ("Deno" in globalThis && windows !== (process.platform === "win32")) return;
  expect(withSlashes(fileURLToPath(url, { windows }), windows ? "windows" : "linux")).toBe(path);
});

test.each([
  "12:30.db",
  "C:\\a\\b?.db",
  "a/NUL",
  "con.sqlite",
  "C:COM1",
  "a.",
  "a ",
  "a|b",
  "C:/nul/data",
  "dot.\\data",
])("only Windows rejects a file named %j", (path) => {
  expect(fileNameError(path, "windows")).toContain("Windows allows no file named");
  expect(fileNameError(path, "darwin")).toBeNull();
});

test.each([
  "C:\\a\\b.db",
  "C:b.db",
  "..\\console.db",
  "null",
  "com10",
  "//server/share/ü 1.db",
  "./a",
  "C:/",
  "\\\\?\\C:\\a",
  "//?/Volume{1}/a",
])("Windows allows a file named %j", (path) => expect(fileNameError(path, "windows")).toBeNull());

test("the home directory is HOME, or else USERPROFILE", () => {
  expect(homeOf((name) => name)).toBe("HOME");
  expect(homeOf((name) => (name === "HOME" ? undefined : name))).toBe("USERPROFILE");
  expect(homeOf((name) => (name === "HOME" ? "" : name))).toBe("USERPROFILE");
});

test("the executable's name selects the program case-sensitively, except on Windows", () => {
  const paths = ["C:\\bin\\rqlited.exe", "C:\\BIN\\RQLITE.EXE", "/bin/RQLITE"];
  expect(paths.map(programNamed)).toEqual(["rqlited", "rqlite", "quolite"]);
});
