/** What the thief of a device might try. */
import { hashOfSecret } from "../../../src/core/auth/mod.ts";
import { formatSlot } from "../../../src/core/base/protocol/mod.ts";
import {
  type BodyForm,
  encodeCallFrame,
  type HeadValue,
  packCalls,
  readValue,
} from "../../../src/core/peers/wire/mod.ts";
import { damaged, type FalseCall, falseCalls, oddNatural, oddNumber } from "../../support/false-calls.ts";
import type { Rng } from "../../support/rng.ts";
import { check } from "../edge/edge-checks.ts";
import { type Fleet, transactionIdleMs } from "./fleet.ts";
import type { Liar } from "./liar.ts";

/** The terms of the liars' tokens. Only `writer` may change the table `guarded`. */
export const liarTokens = {
  copier: { perms: ["replicate"] },
  reader: { perms: ["replicate", "query"] },
  limited: { tables: { "*": ["read"], scratch: ["read", "insert"] } },
  writer: {},
} as const;

export interface Stage {
  readonly fleet: Fleet;
  readonly rng: Rng;
  /** Connects to any node of the hub. */
  connect(token: keyof typeof liarTokens): Promise<Liar>;
  /** Returns the forward ID of a member's latest write, which every guest finds in the log. */
  lastForwardId(): bigint;
  /** Returns the ID of the latest receipt of an automatic key, which is in the log too. */
  lastReceiptId(): bigint;
  /** Writes several times what the log may hold. */
  churn(): Promise<void>;
}

/** The stage of a liar whose tokens are bound to one database. */
export type TenantStage = Pick<Stage, "fleet" | "rng" | "connect">;

const plainOptions = [30_000, 0, "weak", 0, false, 1000, ...Array<boolean>(7).fill(false), 0];
const insert = "INSERT INTO scratch VALUES (1)";

function sqlCall(endpoint: string, sql: string, write: HeadValue = null) {
  return { name: "statements", args: [endpoint, "text", ...plainOptions, write], body: Buffer.from(sql) } as const;
}

function callsOf({ fleet, rng }: TenantStage, { baton }: Liar): readonly FalseCall[] {
  return falseCalls(rng, { term: fleet.term, index: fleet.machineOf(fleet.leader).commitIndex, baton });
}

async function callEverything(stage: TenantStage): Promise<void> {
  const { fleet, rng } = stage;
  for (const token of ["copier", "reader", "limited", "writer"] as const) {
    const liar = await stage.connect(token);
    for (let round = 0; round < (token === "copier" ? 5 : 60); round++) {
      for (const call of callsOf(stage, liar)) {
        const body = call.body && Buffer.from(call.body).toString("latin1").replaceAll("guarded", "trinket");
        const allowed = token === "writer" && body ? { ...call, body: Buffer.from(body, "latin1") } : call;
        liar.call(
          rng.chance(0.05) ? { ...allowed, args: damaged(rng, call.args) } : allowed,
          rng.pick([30_000, 30_000, oddNumber(rng)]),
        );
        if (rng.chance(0.1)) liar.send(encodeCallFrame({ type: "cancel", id: liar.lastId - rng.below(2) }));
      }
      await fleet.sim.sleep(20);
    }
  }
  // Like any client's, the transactions that are left open hold back checkpoints until they time out.
  await fleet.sim.sleep(transactionIdleMs + 1000);
}

async function breakProtocol(stage: Stage): Promise<void> {
  const { fleet, rng } = stage;
  for (let round = 0; round < 20; round++) {
    const liar = await stage.connect("limited");
    const call = sqlCall("execute", insert.padEnd(70_000));
    const calls = packCalls([50, 51, 52].map((id) => ({ id, forwardId: 0n, bodyBytes: call.body.length })));
    const group = encodeCallFrame({ type: "calls", timeoutMs: 1000, authorization: null, args: call.args, calls });
    if (rng.chance(0.2)) liar.send(group, Buffer.concat([call.body, call.body, call.body]));
    for (let step = 0; step < 10 && !liar.isClosed; step++) {
      liar.call(
        sqlCall("query", "SELECT a FROM t"),
        1000,
        rng.pick<BodyForm>(["whole", "stream", null, 0, 8, 1 << 20]),
      );
      const id = rng.within(1, liar.lastId);
      const bytes = oddNatural(rng, 1);
      const head = encodeCallFrame({ type: rng.pick(["credit", "chunk", "end", "cancel"]), id, bytes });
      liar.send(rng.pick([head, head, head, damaged(rng, head), rng.below(4)]), new Uint8Array(8));
      await fleet.sim.sleep(2);
    }
    liar.socket.close();
    await fleet.sim.sleep(20);
  }
}

/** Its calls pile up, because an honest client holds the write lock meanwhile. */
async function flood({ fleet, connect }: Stage): Promise<void> {
  const liars = await Promise.all(Array.from({ length: 5 }, () => connect("limited")));
  const run = (sql: string, baton: string | null) =>
    fleet.fetch(fleet.leader, "/v2/pipeline", { baton, requests: [{ type: "execute", stmt: { sql } }] });
  const { baton } = JSON.parse(await run("BEGIN IMMEDIATE", null));
  for (const liar of liars) for (let left = 900; left > 0; left--) liar.call(sqlCall("execute", insert));
  await fleet.sim.sleep(700);
  for (const hub of fleet.hubs) await fleet.value(hub, "SELECT 1", "linearizable");
  await run("COMMIT", baton);
  const ping = 0;
  for (const liar of liars) liar.send(ping, undefined, 2_000);
  await fleet.sim.sleep(1000);
}

async function neverRead({ fleet, rng, connect }: Stage): Promise<void> {
  const liar = await connect("reader");
  liar.socket.pause(true);
  const bytes = rng.pick([40_000, 2_000_000]);
  for (let asked = 0; asked < 40_000_000; asked += bytes) {
    liar.call(sqlCall("query", `SELECT zeroblob(${bytes})`));
    await fleet.sim.sleep(bytes / 10_000);
    liar.send(encodeCallFrame({ type: "credit", id: liar.lastId, bytes: 2 ** 50 }));
  }
}

async function neverFinish({ fleet, connect }: Stage): Promise<void> {
  const liar = await connect("copier");
  const args = ["k".repeat(400_000), null, ...sqlCall("execute", "").args];
  for (let left = 100; left > 0 && !liar.isClosed; left--) {
    liar.call({ name: "once", args }, 1000, 1);
    await fleet.sim.sleep(20);
  }
  check(liar.isClosed, "guests take bounded memory", "the hub keeps 40 MB of calls whose bodies never come");
}

async function copyForEver({ fleet, rng, connect, churn }: Stage): Promise<void> {
  const copiers = [0, 0.1].map(async (restartChance) => {
    const liar = await connect("copier");
    let index: number | null = null;
    return async (): Promise<void> => {
      if (index === null || rng.chance(restartChance)) {
        const value = await liar.call({ name: "follow", args: [null, 0, 0, 0, 0n, "ready"] }).answer();
        const update = readValue("follow", value);
        if (update.ok && update.value.news.type === "snapshot") index = update.value.news.snapshot.index;
      }
      liar.call({ name: "snapshot-ask", args: [index, oddNatural(rng, 70), new Uint8Array(rng.pick([0, 80_000]))] });
      await fleet.sim.sleep(500);
    };
  });
  await fleet.during(churn, await Promise.all(copiers));
}

/** Uses the IDs and keys of other clients' future writes, so that those might be taken for retries. */
async function forgeIds({ fleet, connect, lastForwardId }: Stage): Promise<void> {
  const liar = await connect("limited");
  const { args, body } = sqlCall("execute", insert);
  await fleet.sim.sleep(1000);
  for (let ahead = 1n; ahead <= 4n; ahead++) {
    const write = [lastForwardId() + ahead, fleet.machineOf(fleet.leader).commitIndex, fleet.term, false];
    liar.call(sqlCall("execute", insert, write));
    const automatic = `0:quolite-at-${(lastForwardId() + ahead).toString(16).padStart(16, "0")}`;
    const nowUs = (fleet.leader.process?.ports.clock.nowMs() ?? 0) * 1000;
    liar.call({ name: "once", args: [automatic, nowUs, ...args], body });
  }
  const authorization = `Bearer ${await fleet.createToken("victim")}`;
  await liar.call({ name: "once", args: ["6:victimorder-1", null, ...args], body }).answer();
  await fleet.fetch(fleet.leader, "/db/execute", [insert], {
    headers: { authorization, "idempotency-key": "order-1" },
  });
  await fleet.sim.sleep(3000);
}

/** Tries to get a receipt with a high number under the ID of another client's automatic key, whose next write would then be refused. */
async function forgeKeys({ fleet, connect, lastReceiptId }: Stage): Promise<void> {
  const liar = await connect("limited");
  const { args, body } = sqlCall("execute", insert);
  const nowUs = (): number => Math.floor((fleet.leader.process?.ports.clock.nowMs() ?? 0) * 1000);
  const honestSlot = formatSlot(hashOfSecret(`${fleet.requests}`));
  const write = () => fleet.fetch(fleet.leader, "/db/execute", { once: [honestSlot, nowUs()], request: [insert] });
  // A leader that has just started refuses keys without a ticket for a while.
  await fleet.sim.sleep(6000);
  await write();
  await fleet.sim.sleep(500);
  const id = lastReceiptId();
  const ownSlot = formatSlot("1".repeat(24));
  // The try of a lease's grant might move the liar's own ID to any other.
  const tries = BigInt.asUintN(64, id - (BigInt(`0x${hashOfSecret(ownSlot).slice(0, 16)}`) | 1n)) / 2n;
  for (const key of [formatSlot(id.toString(16).padStart(16, "0").padEnd(24, "0")), `${ownSlot}\n${tries}`]) {
    const answer = await liar.call({ name: "once", args: [`0:${key}`, nowUs() + 4_000_000, ...args], body }).answer();
    fleet.sim.line("liar", `a forged key gets ${answer}`);
    await write();
  }
}

/** Asks for the rows and pages of other databases, in the ways that work for a guest of all of them. */
async function reachOut({ fleet, rng, connect }: TenantStage): Promise<void> {
  const liar = await connect("writer");
  const reads = ["SELECT a FROM owner", "SELECT data FROM sqlite_pages", "ATTACH 'shop' AS s; SELECT a FROM s.owner"];
  for (const call of reads.map((sql) => sqlCall("query", sql)))
    for (const choice of [[], ["shop", false], ["shop", true]])
      await liar.call({ ...call, args: [...call.args, ...choice] }).answer();
  for (const name of ["node-meta", "keep-capturing"] as const) await liar.call({ name, args: [] }).answer();
  const value = await liar.call({ name: "follow", args: [null, 0, 0, 0, 0n, "ready"] }).answer();
  const update = readValue("follow", value);
  const offered = update.ok && update.value.news.type === "snapshot" ? update.value.news.snapshot : null;
  for (const index of [offered?.index ?? 0, fleet.machineOf(fleet.leader).commitIndex]) {
    await liar.call({ name: "snapshot-describe", args: [index, offered?.term ?? 0] }).answer();
    for (const first of [1, oddNatural(rng, 70)])
      await liar.call({ name: "snapshot-ask", args: [index, first, new Uint8Array(0)] }).answer();
  }
}

export const tenantLies: Readonly<Record<string, (stage: TenantStage) => Promise<void>>> = {
  "other databases": reachOut,
  "false calls": callEverything,
};

export const lies: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  "false calls": callEverything,
  "false frames": breakProtocol,
  flood,
  "unread replies": neverRead,
  "unfinished calls": neverFinish,
  "endless copies": copyForEver,
  "forged IDs": forgeIds,
  "forged keys": forgeKeys,
};
