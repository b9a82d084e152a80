import { expect, test } from "vitest";
import { LineLog } from "../../../src/core/cli/line-log.ts";
import { ports as nodePorts } from "../../../src/runtime/node/ports.ts";

const { process: thisProcess } = nodePorts;

test("log lines have a module, local time and no line breaks", () => {
  const output: string[] = [];
  const process = { ...thisProcess, writeLog: (text: string) => output.push(text) };
  const nowMs = new Date(2026, 2, 4, 5, 6, 7).getTime();
  new LineLog(process, { nowMs: () => nowMs, monotonicMs: () => 0 }).log("store", "two\nlines");
  expect(output).toEqual(["[store] 2026/03/04 05:06:07 two lines\n"]);
});
