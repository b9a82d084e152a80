/** Ends a node in each stage of its assembly, and checks that it leaves nothing behind. */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, onTestFinished, test, vi } from "vitest";
import { AssertionError, cacheOwners } from "../../../src/core/base/mod.ts";
import type { RuntimePorts, WorkerEvents } from "../../../src/core/ports/mod.ts";
import { type NodeExit, NodeServer } from "../../../src/core/server/mod.ts";
import { configOf } from "../../support/config-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { usualPorts } from "../../support/this-runtime.ts";

/** `wasm` is the wait between `open` and `build`, and `recovery` is the one between `build` and `form`. */
type Stage = "prepare" | "listen" | "open" | "wasm" | "recovery" | "form" | "serve";

const usual = await usualPorts();
/** Other files that have run in this process may have left nodes behind, as by simulating a crash. */
const earlierOwners = new Set(cacheOwners);
const endOf = (exit: NodeExit): string => (exit.ok ? "ok" : exit.error.type);

/** The addresses and the directory of a node. */
interface Place {
  readonly dir: string;
  readonly http: string;
  readonly raft: string;
}

const freeAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`;

async function newPlace(): Promise<Place> {
  const parent = mkdtempSync(`${tmpdir()}/quolite-`);
  onTestFinished(() => rmSync(parent, { recursive: true }));
  return { dir: `${parent}/data`, http: await freeAddress(), raft: await freeAddress() };
}

function nodeAt({ dir, http, raft }: Place, ports: RuntimePorts, flags: readonly string[], log = (_: string) => {}) {
  const config = configOf(["-http-addr", http, "-raft-addr", raft, "-http-threads=0", ...flags], dir);
  return new NodeServer({ ports, config, log: { log: (_, line) => log(line) } });
}

/** Checks that the ports and the lock are free, that the process doesn't hold on to the node, and that the directory is usable. */
async function expectRestart(place: Place, former: NodeServer): Promise<void> {
  await former.unlocked;
  expect([...cacheOwners].filter((owner) => !earlierOwners.has(owner))).toHaveLength(0);
  const node = nodeAt(place, usual, []);
  expect(await node.start()).toEqual({ ok: true, value: null });
  expect(endOf(await node.stop())).toBe("ok");
}

/** Starts a node, and holds it in a stage until `interrupt` has finished. `form` never ends by itself, and `serve` can't be held. */
function interrupted(place: Place, stage: Stage, interrupt: (node: NodeServer) => unknown) {
  let interruption: Promise<unknown> | undefined;
  const reach = async (reached: Stage): Promise<void> => {
    if (reached !== stage) return;
    interruption ??= Promise.resolve(interrupt(node));
    await interruption;
  };
  const opened = Promise.withResolvers<void>();
  const { process: system } = usual;
  const gates: Partial<RuntimePorts["process"]> = {
    lockInode: (path) => reach("open").then(() => system.lockInode(path)),
    loadWasm: () => opened.promise.then(() => reach("wasm")).then(() => system.loadWasm()),
  };
  const ports: RuntimePorts = {
    ...usual,
    process: { ...system, ...gates },
    serveHttp: async (...given) => {
      const server = await usual.serveHttp(...given);
      await reach("listen");
      return server;
    },
    workers: {
      start: (role, data, events) =>
        usual.workers.start(role, data, {
          message: (message) => void reach("recovery").then(() => events.message(message)),
          exit: (error) => void reach("recovery").then(() => events.exit(error)),
        }),
    },
  };
  // The node waits for a second founder, and knows only itself.
  const flags = stage === "form" ? ["-bootstrap-expect=2", `-join=${place.raft}`] : [];
  const node = nodeAt(place, ports, flags, (line) => {
    if (line.includes("this node is new")) setImmediate(opened.resolve);
    if (line.includes("HTTP API available")) void reach("serve");
  });
  const started = node.start();
  void reach("prepare");
  if (stage === "form") void vi.waitUntil(() => node.copyStatus(), { timeout: 60_000 }).then(() => reach("form"));
  return { node, started };
}

test.each([
  { stage: "prepare", start: "stopped", end: "ok", hasDir: false },
  { stage: "listen", start: "stopped", end: "ok", hasDir: false },
  { stage: "open", start: "stopped", end: "ok", hasDir: true },
  { stage: "wasm", start: "stopped", end: "ok", hasDir: true },
  { stage: "recovery", start: "stopped", end: "ok", hasDir: true },
  { stage: "form", start: "cluster", end: "cluster", hasDir: true },
  { stage: "serve", start: "ok", end: "ok", hasDir: true },
] as const)("a node that is stopped during $stage releases everything", async ({ stage, ...expected }) => {
  const place = await newPlace();
  const { node, started } = interrupted(place, stage, (running) => void running.stop());
  const start = endOf(await started);
  expect({ start, end: endOf(await node.ended), hasDir: existsSync(place.dir) }).toEqual(expected);
  await expectRestart(place, node);
});

/** Makes a request's handler fail an assertion, which is the only failure that can reach a node without a host. */
async function failAssertion(node: NodeServer, { http }: Place): Promise<void> {
  vi.spyOn(node.service, "submit").mockImplementation(() => {
    throw new AssertionError("a broken invariant");
  });
  const response = await fetch(`http://${http}/db/query?q=SELECT%201`);
  await response.text();
}

test.each(
  (["listen", "open", "wasm", "recovery", "form"] as const).flatMap((stage) => [
    { stage, isStopped: false },
    { stage, isStopped: true },
  ]),
)("a node that fails during $stage releases everything (then stopped: $isStopped)", async ({ stage, isStopped }) => {
  const place = await newPlace();
  const { node, started } = interrupted(place, stage, async (running) => {
    await failAssertion(running, place);
    if (isStopped) void running.stop();
  });
  const failure = { ok: false, error: { type: "internal", message: expect.stringContaining("a broken invariant") } };
  expect(await started).toEqual(failure);
  expect(await node.ended).toEqual(failure);
  await expectRestart(place, node);
});

test.each(["listen", "open", "wasm"] as const)("a failure overrides a stop that waits for %s", async (stage) => {
  const place = await newPlace();
  const { node } = interrupted(place, stage, (running) => {
    void running.stop();
    return failAssertion(running, place);
  });
  expect(endOf(await node.ended)).toBe("internal");
  await expectRestart(place, node);
});

test("a node that is stopped before its start ends without touching its directory", async () => {
  const place = await newPlace();
  expect(endOf(await nodeAt(place, usual, []).stop())).toBe("ok");
  expect(existsSync(place.dir)).toBe(false);
});

test("a mistake in the configuration is reported although the node is being stopped", async () => {
  const place = await newPlace();
  const node = nodeAt(place, usual, ["-auth", `${place.dir}-users.json`]);
  const started = node.start();
  expect(endOf(await node.stop())).toBe("configuration");
  expect(endOf(await started)).toBe("configuration");
  expect(existsSync(place.dir)).toBe(false);
});

test("a node whose SQLite module fails to load releases its ports and its directory", async () => {
  const place = await newPlace();
  const { process: system } = usual;
  const loadWasm = (): Promise<never> => Promise.reject(new Error("no module"));
  const node = nodeAt(place, { ...usual, process: { ...system, loadWasm } }, []);
  expect(endOf(await node.start())).toBe("internal");
  await expectRestart(place, node);
});

/** The node waits in vain for a second founder, and gives up at once. */
const inVain = ({ raft }: Place): string[] => ["-bootstrap-expect=2", `-join=${raft}`, "-bootstrap-expect-timeout=1ms"];

test("a node that finds no cluster releases everything", async () => {
  const place = await newPlace();
  const node = nodeAt(place, usual, inVain(place));
  expect(endOf(await node.start())).toBe("cluster");
  await expectRestart(place, node);
});

test("a failure overrides the shutdown of a node that has found no cluster", async () => {
  const place = await newPlace();
  const threads: WorkerEvents[] = [];
  const start: RuntimePorts["workers"]["start"] = (role, data, events) => {
    threads.push(events);
    return usual.workers.start(role, data, events);
  };
  const node = nodeAt(place, { ...usual, workers: { start } }, inVain(place), (line) => {
    if (line.startsWith("clustering failure")) threads[0]?.exit("a crash");
  });
  expect(await node.start()).toEqual({
    ok: false,
    error: { type: "internal", message: "engine thread ended: a crash" },
  });
  await expectRestart(place, node);
});

function breakDown(): never {
  throw new Error("an unexpected fault");
}

test.each([
  ["locks", () => vi.spyOn(usual.process, "lockInode").mockImplementationOnce(breakDown)],
  ["reads", () => vi.spyOn(usual.files, "modifiedMs").mockImplementationOnce(breakDown)],
])("a node that breaks down while it %s its directory releases the lock", async (_, breakOnce) => {
  const place = await newPlace();
  const spy = breakOnce();
  onTestFinished(() => spy.mockRestore());
  const node = nodeAt(place, usual, []);
  const message = expect.stringContaining("an unexpected fault");
  expect(await node.start()).toEqual({ ok: false, error: { type: "internal", message } });
  await expectRestart(place, node);
});
