import { expect, test } from "vitest";
import { shownCommand } from "../../../src/core/config/mod.ts";

test.each([
  ["sftp://u:secret@h/d", "sftp://u:xxxxx@h/d"],
  ["-replicate=sftp://u:s@cret@h:22/d?keyPath=/k", "-replicate=sftp://u:xxxxx@h:22/d?keyPath=/k"],
  ["sftp://u@h:22/d", "sftp://u@h:22/d"],
  ["sftp://u:se/cr?et@h/d", "sftp://u:xxxxx@h/d"],
  ["localhost:4001", "localhost:4001"],
])("the displayed command line masks only passwords: %s appears as %s", (word, shown) => {
  expect(shownCommand({ executable: "quolite", commandLine: ["-x", word] })).toEqual(["quolite", "-x", shown]);
});
