import { expect, test } from "vitest";
import { readLenientText, readText, replaceText } from "../../../src/core/ports/files.ts";
import { files } from "../../../src/runtime/shared/mod.ts";
import { FaultyFiles } from "../../support/faulty-files.ts";

const long = "ä line\n".repeat(5_000);

test("readText reads a whole file of any length, and returns null for a missing file", () => {
  const disk = new FaultyFiles();
  expect(readText(disk, "/text")).toBeNull();
  for (const text of ["", "one line", long]) {
    replaceText(disk, "/text", text, "unsynced");
    expect(readText(disk, "/text")).toBe(text);
  }
  expect(disk.exists("/text.new")).toBe(false);
});

test.each([
  ["UTF-8 with a BOM", (text: string) => Buffer.from(`\ufeff${text}`)],
  ["UTF-16LE with a BOM, as PowerShell writes it", (text: string) => Buffer.from(`\ufeff${text}`, "utf16le")],
  ["UTF-16BE with a BOM", (text: string) => Buffer.from(`\ufeff${text}`, "utf16le").swap16()],
])("readText decodes a file in %s", (_, encode) => {
  const disk = new FaultyFiles();
  const text = `{"name": "🦆"}\r\n${long}`;
  disk.put("/text", encode(text));
  expect(readText(disk, "/text")).toBe(text);
});

test.each([
  ["Windows-1252", Buffer.from('{"password": "für"}', "latin1"), "/text is not valid UTF-8: save it as UTF-8"],
  ["DER", Buffer.from("308201820342000486", "hex"), "certificates and keys as PEM"],
  ["UTF-16LE without a BOM", Buffer.from("{}", "utf16le"), "/text is binary, or UTF-16 without"],
  ["UTF-16BE without a BOM", Buffer.from("{}", "utf16le").swap16(), "/text is binary, or UTF-16 without"],
])("readText refuses a file in %s, and readLenientText leaves it to the caller's parser", (_, bytes, message) => {
  const disk = new FaultyFiles();
  disk.put("/text", bytes);
  expect(() => readText(disk, "/text")).toThrow(message);
  expect(readLenientText(disk, "/text")).toBe(bytes.toString());
});

test.runIf(process.platform === "linux")("readText reads files that report a size of 0, such as those in /proc", () => {
  expect(readText(files, "/proc/self/limits")).toMatch(/Max open files/);
});

test("a text file that was replaced with fsync survives a power loss", () => {
  const disk = new FaultyFiles();
  replaceText(disk, "/text", "old", "synced");
  replaceText(disk, "/text", long, "synced");
  disk.crash(() => 0);
  expect(readText(disk, "/text")).toBe(long);
});
