/** A node for one test, with its own data directory. It is stopped and deleted afterwards. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { type RuntimeName, ServerProcess } from "./server-process.ts";

/** Creates an empty directory that is deleted after the test. */
export function workspace(): string {
  const tempDir = mkdtempSync(join(tmpdir(), "quolite-test-"));
  onTestFinished(() => rmSync(tempDir, { recursive: true, force: true }));
  return tempDir;
}

/** Starts a node, by default with a directory of its own. */
export async function startNode(
  runtime: RuntimeName,
  dir = join(workspace(), "data"),
  flags: readonly string[] = [],
): Promise<ServerProcess> {
  const server = await ServerProcess.start({ runtime, dir, flags });
  onTestFinished(async () => {
    await server.end("SIGKILL");
  });
  return server;
}

/** Waits until the process takes almost no CPU time. Throws after two minutes. */
export async function fallenSilent(server: ServerProcess): Promise<void> {
  const endMs = performance.now() + 120_000;
  for (;;) {
    const before = server.usage().cpuMs;
    await new Promise((resolve) => setTimeout(resolve, 500));
    const cpuMs = server.usage().cpuMs - before;
    if (cpuMs < 100) return;
    if (performance.now() > endMs) throw new Error(`it still takes ${cpuMs} ms of processor in half a second`);
  }
}

/**
 * Returns the options of a POST with statements or with one SQL text. It sets the content type, because `fetch` sends
 * every string as `text/plain`, which the server takes for SQL.
 */
export function postOf(statements: readonly unknown[] | string, signal: AbortSignal | null = null): RequestInit {
  const text = typeof statements === "string";
  return {
    method: "POST",
    headers: { "content-type": text ? "text/plain" : "application/json" },
    body: text ? statements : JSON.stringify(statements),
    signal,
  };
}

/** Posts statements and returns the whole answer, successful or not. */
export async function post(url: string, path: string, statements: readonly unknown[] | string): Promise<string> {
  return (await fetch(url + path, postOf(statements))).text();
}
