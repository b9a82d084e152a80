import { closeSync, existsSync, fstatSync, openSync, readdirSync, readFileSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { Rng } from "../../../support/rng.ts";
import type { Member } from "../member.ts";
import { isWhole, replaceAnew } from "./cluster-faults.ts";
import type { Fault, Nemesis } from "./fault.ts";

/** Flips some bits in [from, to), but not in the last write, which may look like an unfinished one. */
function flip(path: string, from: number, to: number, rng: Rng): void {
  const file = openSync(path, "r+");
  try {
    const byte = new Uint8Array(1);
    for (let count = rng.within(1, 8); count > 0; count--) {
      const at = from + rng.below(Math.max(1, to - from));
      if (readSync(file, byte, 0, 1, at) === 0) continue;
      byte[0] = (byte[0] ?? 0) ^ (1 << rng.below(8));
      writeSync(file, byte, 0, 1, at);
    }
  } finally {
    closeSync(file);
  }
}

function sizeOf(path: string): number {
  const file = openSync(path, "r");
  const { size } = fstatSync(file);
  closeSync(file);
  return size;
}

/** Returns the length up to the last byte that is not zero. */
function usedBytes(path: string): number {
  const bytes = readFileSync(path);
  let used = bytes.length;
  while (used > 0 && bytes[used - 1] === 0) used--;
  return used;
}

/** Damages one file of a stopped node. Returns a description, or null. */
function damageSomething(member: Member, rng: Rng): string | null {
  const { dir } = member;
  const logs = join(dir, "log");
  const segments = existsSync(logs)
    ? readdirSync(logs)
        .filter((name) => name.endsWith(".log"))
        .sort()
    : [];
  switch (rng.pick(["log", "log", "database", "database", "database", "checkpoint", "hard-state"])) {
    case "log": {
      const name = segments.at(rng.chance(0.5) ? -1 : rng.below(segments.length));
      if (name === undefined) return null;
      const path = join(logs, name);
      const used = usedBytes(path);
      flip(path, 0, Math.floor(used / 2), rng);
      return `log/${name}, of ${used} bytes`;
    }
    case "database": {
      const path = join(dir, "db.sqlite");
      if (!existsSync(path) || sizeOf(path) === 0) return null;
      flip(path, 0, sizeOf(path), rng);
      return `db.sqlite, of ${sizeOf(path)} bytes`;
    }
    case "checkpoint":
    case "hard-state": {
      const name = rng.pick(["checkpoint", "hard-state"]);
      const path = join(dir, name);
      if (!existsSync(path)) return null;
      // Damage all copies. One good copy would be enough for the node.
      for (let at = 0; at < sizeOf(path); at += 64) flip(path, at, at + 64, rng);
      return name;
    }
  }
}

/**
 * Flips bits in a node's files while it is down. The node must report the damage before it returns wrong data. Then it
 * is replaced.
 */
const damage: Fault = {
  name: "damage",
  lane: "cluster",
  weight: 1.5,
  run: async (nemesis, begun) => {
    const { rng } = nemesis;
    const member = nemesis.freeResident();
    if (member === undefined || !(await isWhole(nemesis))) return;
    await nemesis.claiming([member], async () => {
      if (rng.chance(0.5)) await member.kill();
      else await member.stop(30_000);
      const what = damageSomething(member, rng);
      begun(`${member.id}: ${what ?? "nothing"}`);
      member.start();
      if (what === null) return;
      member.excuse = "damage";
      const exit = await member.ended(rng.within(4_000, 15_000));
      if (exit === null) await look(nemesis, member, what);
      else {
        const output = exit.output.trim().split("\n").at(-1) ?? "";
        nemesis.check("damage is refused with a reason", exit.code === 1 && output !== "", `${what}: ${output}`);
      }
      if (!(await replaceAnew(nemesis, member))) await insist(nemesis, member);
    });
  },
};

/** Checks the data of a node that has not found the damage. Perhaps nothing reads the damaged place. */
async function look(nemesis: Nemesis, member: Member, what: string): Promise<void> {
  const sql = JSON.stringify(["SELECT * FROM pragma_integrity_check"]);
  const answer = await nemesis.cluster.ask(member, "POST", "/db/query?level=none", sql, 10_000);
  if (answer.status !== 200 || !answer.text.includes(`"values"`)) return;
  nemesis.check("damage is never served", answer.text.includes(`[["ok"]]`), `${member.id}, ${what}: ${answer.text}`);
}

/** Checks that a damaged node does not start with its old data. */
async function insist(nemesis: Nemesis, member: Member): Promise<void> {
  await member.kill("damage");
  for (let attempts = 10; attempts > 0; attempts--) if (await replaceAnew(nemesis, member)) return;
  nemesis.check("a damaged member can be replaced", false, member.id);
}

export const damageFaults: readonly Fault[] = [damage];
