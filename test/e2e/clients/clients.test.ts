/** Tests published clients of rqlite and libSQL as their manuals use them, while the leader dies. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { describe, expect, onTestFinished, test } from "vitest";
import { messageOf } from "../../../src/core/base/mod.ts";
import { sharedCluster, threeNodes } from "../../support/cluster-fixture.ts";
import { adminSecret, keyFile } from "../../support/fixed-key.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { isFullTier } from "../../support/tier.ts";
import { broughtPackage, clientPackages } from "./packages.ts";

/** CI has one client of rqlite, and libSQL's own over HTTP and over a WebSocket. */
const clients = clientPackages.filter(({ name }) => isFullTier || /^(?:rqlite-js|@libsql\/client)@/.test(name));
const limitMs = 120_000;

interface Ending {
  readonly code: number | null;
  readonly errors: string;
  readonly lines: readonly string[];
}

/** Runs a program to its end and reports each line of its output. */
async function runProgram(command: readonly string[], onLine: (line: string) => void): Promise<Ending> {
  const [program = "", ...args] = command;
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"], timeout: limitMs, killSignal: "SIGKILL" });
  onTestFinished(() => void child.kill("SIGKILL"));
  const lines: string[] = [];
  createInterface(child.stdout).on("line", (line) => {
    lines.push(line);
    onLine(line);
  });
  let errors = "";
  child.stderr.on("data", (bytes: Buffer) => {
    errors += bytes.toString();
  });
  const code = await new Promise<number | null>((resolve, reject) => {
    child.once("error", reject);
    child.once("close", resolve);
  });
  return { code, errors, lines };
}

/** Gives a command a new token: as libSQL's `authToken`, or as the password in rqlite's clients. */
async function withToken(client: string, leaderUrl: string, command: readonly string[]): Promise<readonly string[]> {
  const name = crypto.randomUUID().slice(0, 8);
  const body = JSON.stringify({ perms: ["query", "execute", "backup"] });
  const headers = { Authorization: `Bearer ${adminSecret}` };
  const { secret } = JSON.parse(
    await (await fetch(`${leaderUrl}/tokens/${name}`, { method: "POST", headers, body })).text(),
  );
  if (client.includes("libsql")) return ["env", `TOKEN=${secret}`, ...command];
  return command.map((word) => word.replace(/^http:\/\//, `$&${name}:${secret}@`));
}

/** The fixture finds the leader through `/status`, without credentials. */
const keyed = ["-cluster-key", keyFile, "-auth", join(import.meta.dirname, "../../fixtures/public-status.json")];
const logins = isFullTier ? ["no login", "a token"] : ["no login"];

describe.each(logins)("published clients with %s, on three nodes", (login) => {
  const hasToken = login === "a token";
  const shared = sharedCluster(threeNodes, [...longRaftTimeouts, ...(hasToken ? keyed : [])]);
  const tried = clients.filter(({ name }) => !hasToken || /rqlite|^@libsql\/client/.test(name));

  test.for(tried)(
    "the client $name keeps working over $scheme when the leader is killed",
    { timeout: 3 * limitMs },
    async (client, { skip }) => {
      let dir = "";
      try {
        dir = await broughtPackage(client);
      } catch (error) {
        const [command, ...why] = messageOf(error).split("\n");
        const reason = `${client.name} can't be had here: ${[command, ...why.slice(0, 3)].join("; ")}`;
        console.warn(reason);
        skip(reason);
      }
      const { cluster } = shared;
      const leader = await cluster.leader();
      const urls = [leader, ...(await cluster.followers())].map(({ url }) => url.replace(/^http:/, client.scheme));
      const plain = [...client.command(dir), ...urls];
      const command = hasToken ? await withToken(client.name, leader.url, plain) : plain;
      let death = Promise.resolve();
      const { code, errors, lines } = await runProgram(command, (line) => {
        if (line === "half") death = leader.kill();
      });
      await death;
      expect(code, errors).toBe(0);
      expect(lines).toEqual(["half", "done"]);
      await leader.start();
    },
  );
});
