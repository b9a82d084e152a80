import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, expect, onTestFinished, test } from "vitest";
import { compiledProgram } from "../../support/compiled-program.ts";
import { leash } from "../../support/leash.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { packaged } from "../../support/packaged.ts";
import { commandFor, ServerProcess } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";
import { firstInCi, noneInCi, variant } from "../../support/variants.ts";

/** The second node's runtime. The runtimes must respect each other's locks, too. */
const pairs = [
  ["node", "node"],
  ["node", "bun"],
  ["bun", "deno"],
  ["deno", "node"],
] as const;

describe.each(pairs)("a data directory in use by a node on %s", (first, second) => {
  test(`a node on ${second} can't open a data directory that is in use, but can after its owner is killed`, async () => {
    const dir = join(workspace(), "data");
    const owner = await startNode(first, dir);
    const { url } = owner;
    await post(url, "/db/execute", ["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)"]);
    await fetch(`${url}/status`);
    await expect(ServerProcess.start({ runtime: second, dir })).rejects.toThrow(
      /failed to open store: .*data: already in use/,
    );
    expect(await post(url, "/db/execute", ["INSERT INTO t VALUES (2)"])).toContain('"rows_affected":1');
    await owner.end("SIGKILL");
    const heir = await startNode(second, dir);
    expect(await post(heir.url, "/db/query", ["SELECT a FROM t"])).toContain("[[1],[2]]");
  });
});

type Runtime = "node" | "bun" | "deno";

interface Application {
  /** Runs a command of `directory-holder.ts`, and returns its result. */
  ask(command: string): Promise<string>;
  freeze(): void;
  kill(): Promise<void>;
  /** Closes its input, and returns its exit code. */
  finish(): Promise<unknown>;
}

/** Starts an application in `cwd`. `adapt` changes its command line. */
function startApplication(runtime: Runtime, cwd: string, adapt = (words: readonly string[]) => words): Application {
  const [program = "", ...args] = adapt(commandFor(runtime, "test/e2e/durability/directory-holder.ts"));
  const child = spawn(program, [...args, packaged(runtime, "library").href], {
    cwd,
    stdio: ["pipe", "pipe", "inherit"],
  });
  leash(child);
  const exited = once(child, "exit");
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const kill = async (): Promise<void> => {
    child.kill("SIGKILL");
    await exited;
  };
  onTestFinished(kill);
  return {
    async ask(command) {
      child.stdin.write(`${command}\n`);
      return (await lines.next()).value ?? "exited";
    },
    freeze: () => void child.kill("SIGSTOP"),
    kill,
    async finish() {
      child.stdin.end();
      return (await exited)[0];
    },
  };
}

const removeLockFile = (dir: string): void => rmSync(join(dir, "lock"), { recursive: true });

describe.runIf(process.platform === "linux")("on Linux", () => {
  const mixed = [
    ["node", "bun"],
    ["bun", "deno"],
    ["deno", "node"],
  ] as const;

  test.for(firstInCi(mixed))(
    "a data directory that its owner on %s has copied stays locked against %s under every name, and the copy is free",
    async ([first, second]) => {
      const cwd = workspace();
      const [owner, other] = [startApplication(first, cwd), startApplication(second, cwd)];
      expect(await owner.ask("open data")).toBe("opened");
      expect(await owner.ask("copy data")).toBe("done");
      expect(await other.ask("open data")).toBe("in use");
      expect(await other.ask("open data-copy")).toBe("opened");
      await other.ask("close");
      symlinkSync("data", join(cwd, "link"));
      expect(await other.ask("open link")).toBe("in use");
      await owner.ask("close");
      expect(await other.ask("open link")).toBe("opened");
      await other.ask("close");
      expect(await owner.ask("open data")).toBe("opened");
      await owner.ask("close");
      expect(await owner.finish()).toBe(0);
    },
  );

  test("nodes and commands refuse the data directory of a running node whose lock file was deleted", async () => {
    const dir = join(workspace(), "data");
    await startNode("compiled", dir);
    const outputOf = (...args: readonly string[]): string => {
      removeLockFile(dir);
      return spawnSync(compiledProgram, args, { encoding: "utf8" }).stderr;
    };
    expect(outputOf("repair", "-join=127.0.0.1:1", dir)).toContain("already in use");
    expect(outputOf("check", dir)).toContain("already in use");
    await expect(ServerProcess.start({ runtime: "compiled", dir })).rejects.toThrow("already in use");
    expect(outputOf("restore", "-force", "-o", join(dir, "db.sqlite"), `file://${workspace()}`)).toContain(
      "belongs to a node's data directory",
    );
  });

  test.for(runtimesFor("deno"))(
    "a data directory is free after its owner on %s is killed, although a child process lives on",
    async (runtime) => {
      const cwd = workspace();
      const [owner, heir] = [startApplication(runtime, cwd), startApplication("bun", cwd)];
      expect(await owner.ask("open data")).toBe("opened");
      const childPid = Number(await owner.ask("spawn"));
      onTestFinished(() => void process.kill(childPid));
      await owner.kill();
      expect(await heir.ask("open data")).toBe("opened");
    },
  );

  test.for(runtimesFor("bun"))(
    "the lock on %s follows a renamed data directory, and doesn't pass to new ones after it is deleted",
    async (runtime) => {
      const cwd = workspace();
      const [owner, other] = [startApplication(runtime, cwd), startApplication(runtime, cwd)];
      expect(await owner.ask("open data")).toBe("opened");
      // Otherwise it would stop as soon as it misses its directory.
      owner.freeze();
      renameSync(join(cwd, "data"), join(cwd, "moved"));
      removeLockFile(join(cwd, "moved"));
      expect(await other.ask("open moved")).toBe("in use");
      rmSync(join(cwd, "moved"), { recursive: true });
      // ext4 would give the next directory the same inode number.
      expect(await other.ask("open data")).toBe("opened");
    },
  );

  test.for(
    noneInCi(runtimesFor("node").flatMap((runtime) => [[runtime, "thread"] as const, [runtime, "cluster"] as const])),
  )("only one worker on %s can open a data directory whose lock file was deleted (%s)", async ([runtime, kind]) => {
    const cwd = workspace();
    const application = startApplication(runtime, cwd);
    expect(await application.ask(`open-in-${kind} data`)).toBe("opened");
    removeLockFile(join(cwd, "data"));
    expect(await application.ask(`open-in-${kind} data`)).toBe("in use");
  });

  variant(
    "a bind mount of a data directory is in use, and another directory that is mounted at its path is free",
    async () => {
      const cwd = workspace();
      const owner = startApplication("bun", cwd);
      expect(await owner.ask("open data")).toBe("opened");
      await owner.ask("copy data");
      const mounts = 'mkdir bound && mount --bind data bound && mount --bind data-copy data && exec "$@"';
      const other = startApplication("node", cwd, (words) => ["unshare", "-rm", "sh", "-c", mounts, "sh", ...words]);
      expect(await other.ask("open bound")).toBe("in use");
      expect(await other.ask("open data")).toBe("opened");
    },
  );

  test("an application on Deno without network access opens a data directory, and locks its file", async () => {
    const cwd = workspace();
    const permissions = ["--allow-read", "--allow-write", "--allow-env", "--allow-sys"];
    const owner = startApplication("deno", cwd, (words) =>
      words.flatMap((word) => (word === "--allow-all" ? permissions : word)),
    );
    expect(await owner.ask("open data")).toBe("opened");
    expect(await startApplication("bun", cwd).ask("open data")).toBe("in use");
  });
});
