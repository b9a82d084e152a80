import { expect, test } from "vitest";
import { clearFiles, replaceText } from "../../../src/core/ports/mod.ts";
import { FaultyFiles } from "../../support/faulty-files.ts";

const paths = ["log/1.log", "log/spare-1", "changes/1.rows", "db.sqlite", "hard-state", "replaced.sqlite", "notes.txt"];

function filledDisk(): FaultyFiles {
  const files = new FaultyFiles();
  for (const dir of ["/data", "/data/log", "/data/changes"]) files.makeDir(dir);
  for (const path of paths) replaceText(files, `/data/${path}`, path, "synced");
  return files;
}

/** Returns the paths that survive a power cut which loses everything unsynced. */
function lasting(files: FaultyFiles, dir: string): readonly string[] {
  files.crash(() => 0);
  return paths.filter((path) => files.exists(`${dir}/${path}`));
}

test("deleting is durable, and spares other kinds and the operator's files", () => {
  const files = filledDisk();
  clearFiles(files, "/data", ["log", "spare", "checkpoint"], "delete");
  expect(lasting(files, "/data")).toEqual(["hard-state", "replaced.sqlite", "notes.txt"]);
});

test("moving is durable, and keeps the layout", () => {
  const files = filledDisk();
  clearFiles(files, "/data", ["log", "spare", "vote"], { moveTo: "/data/damaged", deleting: ["spare"] });
  expect(lasting(files, "/data/damaged")).toEqual(["log/1.log", "changes/1.rows", "hard-state"]);
  expect(lasting(files, "/data")).toEqual(["db.sqlite", "replaced.sqlite", "notes.txt"]);
});
