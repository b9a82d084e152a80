import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, onTestFinished, test } from "vitest";
import { runtimesFor } from "../../support/tier.ts";
import { clientCount, killUnderLoad } from "./kills.ts";

const rounds = Number(process.env.QUOLITE_CRASH_ROUNDS ?? "5");

describe.each(runtimesFor("bun"))("crash recovery on %s", (runtime) => {
  test(`a node loses no acknowledged write when it is killed ${rounds} times under ${clientCount} writing clients`, {
    timeout: 300_000,
  }, async () => {
    const tempDir = mkdtempSync(join(tmpdir(), "quolite-crash-"));
    onTestFinished(() => rmSync(tempDir, { recursive: true, force: true }));
    await killUnderLoad({ runtime, dir: join(tempDir, "data") }, rounds, "SIGTERM");
  });
});
