import { existsSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../test/support/free-port.ts";
import { execute, query } from "../../test/support/http-calls.ts";
import { ServerProcess } from "../../test/support/server-process.ts";

/** Enough for the main thread to take over short reads and writes from the worker threads. */
const rounds = 50;
/** Concurrent requests take other paths than those of a lone client: deferred reads and group commits. */
const clients = 8;

/**
 * Runs an executable through a first start and a restart, each with some reads and writes, and returns the files in which Bun recorded the
 * functions that ran. A build that stores their code together has to load fewer pages of the executable. The files suit every target.
 * `variable` is the environment variable that tells this kind of executable where to write.
 */
export async function recordCodeOrder(binary: string, variable: string, tempDir: string): Promise<readonly string[]> {
  const files = ["first-start.order", "restart.order"].map((name) => join(tempDir, name));
  const dir = join(tempDir, "data");
  const ports = { http: await freePort(), raft: await freePort() };
  for (const file of files) {
    // With a setting of JavaScriptCore, the executable doesn't restart itself, which would end the recording.
    const under = ["env", `${variable}=${file}`, "BUN_JSC_gcMaxHeapSize=8388608"];
    const server = await ServerProcess.start({ runtime: "compiled", binary, dir, ports, under });
    try {
      await readAndWrite(server.url);
    } finally {
      await server.end("SIGTERM");
    }
    if (!existsSync(file))
      throw new Error(`${binary} ended without recording the order of its code:\n${server.output}`);
  }
  return files;
}

async function readAndWrite(url: string): Promise<void> {
  await execute(url, ["CREATE TABLE IF NOT EXISTS notes(id INTEGER PRIMARY KEY, text TEXT, score REAL)"]);
  for (let round = 0; round < rounds; round++) {
    await execute(url, [`INSERT INTO notes(text, score) VALUES('note', ${round}.5)`]);
    await query(url, "SELECT * FROM notes");
  }
  await Promise.all(Array.from({ length: clients }, () => sendWithParameters(url)));
  await execute(url, ["UPDATE notes SET score = 0", "DELETE FROM notes WHERE id = 1"], "?transaction");
  await query(url, "SELECT count(*) FROM notes", "?level=linearizable");
}

async function sendWithParameters(url: string): Promise<void> {
  for (let id = 1; id <= rounds; id++) {
    await execute(url, [["UPDATE notes SET text = ? WHERE id = ?", "note ".repeat(id), id]]);
    await query(url, ["SELECT * FROM notes WHERE id = ?", id]);
    await query(url, `SELECT * FROM notes WHERE id = ${id}`);
  }
}
