/**
 * Sends a steady mix of work to a cluster, and prints the leader's memory each minute. Fails if the last third of the run needs a
 * quarter more than the second. `npm run stress -- soak [--minutes 60] [--runtime node] [--without vacuums,backups,…]`
 */
import { mkdtempSync, rmSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { ClusterProcess } from "../../test/support/cluster-process.ts";
import type { RuntimeName } from "../../test/support/server-process.ts";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "60" },
    runtime: { type: "string", default: "node" },
    without: { type: "string", default: "" },
  },
});
const tempDir = mkdtempSync(join(tmpdir(), "quolite-soak-"));
const runtime = values.runtime as RuntimeName;
const cluster = await ClusterProcess.form({ runtimes: [runtime, runtime, runtime], tempDir });
const { url } = await cluster.leader();

/** Sends a request over a connection of its own, and drops the answer. Leaves after `leaveMs`. */
function send(path: string, statements: readonly unknown[] | null = null, leaveMs = 60_000): Promise<void> {
  return new Promise((ended) => {
    const options = {
      method: statements === null ? "GET" : "POST",
      agent: false,
      signal: AbortSignal.timeout(leaveMs),
    };
    request(url + path, options, (response) => response.on("error", () => undefined).resume())
      .on("error", () => undefined)
      .on("close", ended)
      .end(statements === null ? undefined : JSON.stringify(statements));
  });
}

const insert = ["INSERT INTO item(name, body) VALUES(hex(randomblob(8)), ?)", "x".repeat(1_000)];
/** Each kind of work, with the pause behind it in milliseconds. The table stays at 30 MB. */
const kinds: Readonly<Record<string, readonly [() => Promise<void>, number]>> = {
  writes: [() => send("/db/execute?transaction", Array(20).fill(insert)), 40],
  deletes: [() => send("/db/execute", ["DELETE FROM item WHERE id < (SELECT max(id) FROM item) - 25000"]), 2_000],
  reads: [() => send("/db/query", ["SELECT * FROM item ORDER BY id DESC LIMIT 500"]), 200],
  vacuums: [() => send("/db/execute", ["VACUUM"]), 30_000],
  backups: [() => send(`/db/backup?${["", "compress", "fmt=sql", "vacuum"][Math.floor(Math.random() * 4)]}`), 10_000],
  changes: [() => send("/db/changes", null, 1_500), 100],
  watches: [() => send("/db/watch?q=SELECT+max(id)+FROM+item", null, 700), 100],
};

const residentMb: number[] = [];
try {
  await send("/db/execute", ["CREATE TABLE item(id INTEGER PRIMARY KEY, name TEXT UNIQUE, body TEXT)"]);
  const isRunning = (): boolean => residentMb.length < Number(values.minutes);
  const clients = Object.entries(kinds).map(async ([name, [work, pauseMs]]) => {
    while (isRunning() && !values.without.split(",").includes(name)) await work().then(() => pause(pauseMs));
  });
  while (isRunning()) {
    const samples: { Sys: number; HeapAlloc: number }[] = [];
    while (samples.length < 30) {
      await pause(2_000);
      samples.push(JSON.parse(await (await fetch(`${url}/debug/vars`)).text()).memstats);
    }
    const [resident, heap] = [samples.map(({ Sys }) => Sys / 1e6), samples.map(({ HeapAlloc }) => HeapAlloc / 1e6)];
    residentMb.push(mean(resident));
    const range = (all: number[]): string => `${Math.round(Math.min(...all))} to ${Math.round(Math.max(...all))} MB`;
    console.log(`minute ${residentMb.length}: resident ${range(resident)}, main thread's heap ${range(heap)}`);
  }
  await Promise.all(clients);
} finally {
  await cluster.end();
  rmSync(tempDir, { recursive: true, force: true });
}
const third = Math.max(1, Math.floor(residentMb.length / 3));
const [middleMb, lastMb] = [mean(residentMb.slice(-2 * third, -third)), mean(residentMb.slice(-third))];
console.log(`second third ${Math.round(middleMb)} MB, last third ${Math.round(lastMb)} MB`);
process.exitCode = lastMb > 1.25 * middleMb ? 1 : 0;

function mean(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number, 0) / numbers.length;
}
