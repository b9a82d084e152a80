/** An application that embeds the library at the URL in its argument. It runs each line of its input as a command, and prints the result. */
import { spawn } from "node:child_process";
import cluster from "node:cluster";
import { once } from "node:events";
import { cpSync } from "node:fs";
import process from "node:process";
import { createInterface } from "node:readline";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import type { Database } from "../../../src/core/client/mod.ts";
import type { Open } from "../../../src/core/library/mod.ts";

const library: string = isMainThread ? (process.argv[2] ?? "") : workerData.library;
const open: Open = (await import(library)).open;
let db: Database | undefined;

async function openDir(dir: string): Promise<string> {
  try {
    db = await open({ dir, schema: "CREATE TABLE IF NOT EXISTS t(a)" });
    await db.execute("INSERT INTO t VALUES(1)");
    return "opened";
  } catch (error) {
    return String(error).includes("already in use") ? "in use" : String(error);
  }
}

/** Begins again if a file disappears, because the database's threads rename the files that they preallocate. */
function copy(dir: string, attemptsLeft = 5): void {
  try {
    cpSync(dir, `${dir}-copy`, { recursive: true });
  } catch (error) {
    if (attemptsLeft === 1 || Object(error).code !== "ENOENT") throw error;
    copy(dir, attemptsLeft - 1);
  }
}

async function perform(command: string, dir: string): Promise<unknown> {
  switch (command) {
    case "open":
      return openDir(dir);
    case "close":
      return db?.close();
    case "copy":
      return copy(dir);
    case "spawn":
      return spawn("sleep", ["600"], { stdio: "ignore" }).pid;
    case "open-in-thread":
      return (await once(new Worker(new URL(import.meta.url), { workerData: { library, dir } }), "message"))[0];
    case "open-in-cluster":
      return (await once(cluster.fork({ HELD_DIR: dir }), "message"))[0];
    default:
      throw new Error(`no command ${command}`);
  }
}

if (!isMainThread) parentPort?.postMessage(await openDir(workerData.dir));
else if (cluster.isWorker) process.send?.(await openDir(process.env.HELD_DIR ?? ""));
else {
  for await (const line of createInterface({ input: process.stdin })) {
    const [command = "", dir = ""] = line.split(" ");
    process.stdout.write(`${(await perform(command, dir)) ?? "done"}\n`);
  }
}
