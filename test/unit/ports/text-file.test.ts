import { expect, test } from "vitest";
import { readText, replaceText } from "../../../src/core/ports/files.ts";
import { files } from "../../../src/runtime/shared/mod.ts";
import { FaultyFiles } from "../../support/faulty-files.ts";

const long = "ä line\n".repeat(5_000);

test("a text is read whole, whatever its length; a missing file is null", () => {
  const disk = new FaultyFiles();
  expect(readText(disk, "/text")).toBeNull();
  for (const text of ["", "one line", long]) {
    replaceText(disk, "/text", text, "unsynced");
    expect(readText(disk, "/text")).toBe(text);
  }
  expect(disk.exists("/text.new")).toBe(false);
});

test.each([
  ["UTF-8 with a mark", (text: string) => Buffer.from(`\ufeff${text}`)],
  ["UTF-16 of PowerShell", (text: string) => Buffer.from(`\ufeff${text}`, "utf16le")],
  ["UTF-16 with the high byte first", (text: string) => Buffer.from(`\ufeff${text}`, "utf16le").swap16()],
  ["UTF-16 without a mark", (text: string) => Buffer.from(text, "utf16le")],
  ["UTF-16 with the high byte first, without a mark", (text: string) => Buffer.from(text, "utf16le").swap16()],
])("a text may be in %s", (_, encode) => {
  const disk = new FaultyFiles();
  const text = `{"name": "🦆"}\r\n${long}`;
  disk.put("/text", encode(text));
  expect(readText(disk, "/text")).toBe(text);
});

test("files without a size are read, too", () => {
  if (files.exists("/proc/self/limits")) expect(readText(files, "/proc/self/limits")).toMatch(/Max open files/);
});

test("a power loss after a synced replacement loses nothing", () => {
  const disk = new FaultyFiles();
  replaceText(disk, "/text", "old", "synced");
  replaceText(disk, "/text", long, "synced");
  disk.crash(() => 0);
  expect(readText(disk, "/text")).toBe(long);
});
