import { expect, test } from "vitest";
import { failureText } from "../../../src/core/ports/files.ts";
import { FileError } from "../../../src/core/ports/mod.ts";

test.each([
  ["ENOSPC: no space left on device, write", "ENOSPC: no space left on device, write"],
  ["no space left on device", "ENOSPC: no space left on device"],
])('the message for the file error "%s" contains the system\'s error code exactly once', (message, text) => {
  expect(failureText(new FileError("ENOSPC", message))).toBe(text);
});
