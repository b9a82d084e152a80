/** Each runtime logs to each kind of stream without blocking. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { descriptorWriter } from "../../../src/runtime/shared/stream-writers.ts";
import { droppedIn, HeldStream } from "../../support/held-stream.ts";
import { leash } from "../../support/leash.ts";
import { workspace } from "../../support/node-fixture.ts";
import { commandFor } from "../../support/server-process.ts";
import { isFullTier } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";

const kinds = ["pipe", "socket", "terminal", "sealed-pipe"] as const;
/** Between them, these take each way of writing once. Bun and Deno share theirs. */
const kindsInCi = { node: ["socket", "terminal"], bun: ["socket", "sealed-pipe"], deno: ["terminal"] } as const;

describe.each(["node", "bun", "deno"] as const)("on %s", (runtime) => {
  async function exitCodeOf(under: readonly string[], count: number, file: string): Promise<number> {
    const fixture = commandFor(runtime, "test/e2e/runtimes/log-fixture.ts");
    const [program = "", ...args] = [...under, ...fixture, runtime, String(count), file];
    const child = spawn(program, args, { stdio: "ignore" });
    leash(child);
    return (await once(child, "exit"))[0];
  }

  test.each(isFullTier ? kinds : kindsInCi[runtime])(
    "a full %s later gets the newest lines whole and in order, and the number of the others",
    async (kind) => {
      const stream = new HeldStream(kind);
      expect(await exitCodeOf(stream.under, 5000, stream.gate)).toBe(7);
      const lines = await stream.lines();
      let next = 0;
      for (const line of lines) {
        const dropped = droppedIn(line);
        if (dropped === null) expect(line).toBe(`${next} ${"ö".repeat(next % 50 === 0 ? 5000 : 500)}.`);
        next += dropped ?? 1;
      }
      expect(next).toBe(5000);
      expect(lines.filter((line) => droppedIn(line) !== null)).toHaveLength(1);
      expect(lines.at(-1)).toMatch(/^4999 /);
    },
  );

  for (const kind of ["pipe", "socket", "terminal"] as const)
    variant(`the process exits with its code although nobody reads its ${kind}`, async () => {
      expect(await exitCodeOf(new HeldStream(kind).under, 10, join(workspace(), "logged"))).toBe(7);
    });

  for (const redirection of ["2>&-", "2>/dev/full", "2</dev/null"])
    variant(`the process exits with its code after ${redirection}`, async () => {
      const under = ["sh", "-c", `exec "$@" ${redirection}`, "sh"];
      expect(await exitCodeOf(under, 10, join(workspace(), "logged"))).toBe(7);
    });
});

test("a full disk counts as a stream that may have room later", () => {
  const descriptor = openSync("/dev/full", "w");
  onTestFinished(() => closeSync(descriptor));
  expect(descriptorWriter(descriptor)(Uint8Array.of(10))).toBe(0);
});
