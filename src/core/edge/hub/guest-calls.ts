import { build, isBytes, type LogIndex } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import {
  type CallHandler,
  type IncomingCall,
  isForMembers,
  membershipProof,
  type OutgoingReply,
} from "../../peers/transport/mod.ts";
import { abilities, type CallName, type StatementsCallName, unknownIndex } from "../../peers/wire/mod.ts";
import { oneDatabaseRefusals } from "../../service/mod.ts";
import { summaryOf } from "../../sql/request/mod.ts";
import { refusal as refusalReply } from "../../sql/results/mod.ts";
import { hubMember } from "./database-source.ts";
import { type Feed, notNow } from "./feed.ts";
import type { Guest } from "./guest.ts";
import { checkStatements, onlyAtHub } from "./guest-statements.ts";
import { LeaderShare } from "./leader-share.ts";
import { type BatchRoom, outboxStatements, readBatch } from "./outbox-batches.ts";

/** How many calls a guest may have in progress. Each kind has its own limit, so that a device's clients can't hold up its copy. */
const callsMax = { follow: 1, bulk: 32, outbox: 8, other: 1024 } as const;
type CallKind = keyof typeof callsMax;
const kinds: { readonly [N in CallName]?: CallKind } = {
  follow: "follow",
  "snapshot-ask": "bulk",
  rows: "bulk",
  "outbox-send": "outbox",
  "outbox-deliver": "outbox",
};

/** Calls that may wait for the write lock or for a lease have shares of their own, so that they can't keep out the call that ends their wait. */
type LeaderShares = Readonly<Record<"writes" | "leaseWaits" | "others", LeaderShare>>;

export const leaderShares = (): LeaderShares => ({
  writes: new LeaderShare(),
  leaseWaits: new LeaderShare(),
  others: new LeaderShare(),
});

export interface CallContext {
  readonly host: NodeHost;
  readonly peers: Pick<CallHandler, "called">;
  readonly feed: Feed;
  readonly shares: LeaderShares;
  readonly batches: BatchRoom;
  /** Unix time. */
  nowMs(): number;
  /** Resolves to whether this node now has every earlier commit. */
  catchUp(): Promise<boolean>;
}

type Handler<N extends CallName> = (
  context: CallContext,
  guest: Guest,
  call: IncomingCall<N>,
) => Promise<OutgoingReply<N>>;

const refusal = (message: string) => ({ type: "failed", error: { type: "refused", message } }) as const;
const noLeader = { type: "failed", error: { type: "not-leader", leader: null } } as const;
/** Makes the guest do without the call. */
const unsupported = async () => ({ type: "failed", error: { type: "unsupported" } }) as const;

const noChanges = async () => refusal(oneDatabaseRefusals.changeStream);

type Handlers = { readonly [N in CallName]?: Handler<N> };

/** The calls that every guest may make. They must tell a guest of one database nothing about another, nor about the cluster's members. */
const handlers: Handlers = {
  follow: ({ feed }, guest, { args }) => feed.follow(guest, args),
  "snapshot-describe": ({ feed }, guest, { args }) => feed.describe(guest, args),
  "snapshot-ask": ({ feed }, guest, { args }) => feed.pages(guest, args),
  "snapshot-receipts": unsupported,
  abilities: async () => ({ type: "answered", value: { names: abilities }, body: null }),
  "read-index": readIndex,
  lease,
  statements,
  pipeline: statements,
  once: statements,
  import: statements,
  queued: unsupported,
  "outbox-send": outboxBatch,
  "outbox-deliver": outboxBatch,
  clock: async ({ nowMs }) => ({ type: "answered", value: { nowMs: nowMs() }, body: null }),
  "outbox-counts": async (_, guest, { args }) => {
    guest.outbox = args;
    return { type: "answered", value: {}, body: null };
  },
};

/** For a guest of all databases. The calls that are otherwise for members reveal nothing that its copy doesn't hold. */
const unboundHandlers: Handlers = {
  ...handlers,
  rows: ({ feed, host }, guest, call) => feed.inBulk(guest, () => host.rowChanges.calls.rows(call)),
  "node-meta": atLeader,
  "keep-capturing": atLeader,
  identity: atLeader,
  databases: statements,
};

/** For a guest of one database. The log's row changes are those of all tenants. */
const boundHandlers: Handlers = {
  ...handlers,
  rows: noChanges,
  "node-meta": hubMeta,
  "keep-capturing": noChanges,
};

/**
 * Serves the calls of one guest.
 *
 * A guest has one `follow` at a time, which names the last entry of its copy, and a false position changes only what that guest is sent.
 * `Turns` limits the rate of all answers, so a large fleet gets its commits in batches. A guest that is ahead may only have met a lagging
 * follower, so the node catches up with its leader before it declares the copy to be of another history.
 *
 * Statements are checked as the HTTP layer would check them, and passed to the leader with the guest's token. Their forward IDs are
 * hashed, so that a guest can't use up another node's. The reply names an index for which the device waits.
 */
export class GuestCalls {
  readonly #context: CallContext;
  readonly #guest: Guest;
  readonly #running: Record<CallKind, number> = { follow: 0, bulk: 0, outbox: 0, other: 0 };

  constructor(context: CallContext, guest: Guest) {
    this.#context = context;
    this.#guest = guest;
  }

  async serve<N extends CallName>(name: N, call: IncomingCall<N>): Promise<OutgoingReply<N>> {
    const handler: Handler<N> | undefined = (this.#guest.database === null ? unboundHandlers : boundHandlers)[name];
    if (handler === undefined || call.body instanceof ReadableStream) return refusal(onlyAtHub);
    const kind: CallKind = kinds[name] ?? "other";
    if (this.#running[kind] >= callsMax[kind] || !this.#context.host.isOpen) return notNow;
    this.#running[kind]++;
    try {
      return await handler(this.#context, this.#guest, call);
    } finally {
      this.#running[kind]--;
    }
  }
}

/** Resolves to an index of the guest's log that includes every earlier commit, or to null if that is unknown now. */
const indexAfterCatchUp = async ({ feed, catchUp }: CallContext, guest: Guest): Promise<LogIndex | null> =>
  (await catchUp()) ? feed.currentIndex(guest) : null;

async function readIndex(context: CallContext, guest: Guest): Promise<OutgoingReply<"read-index">> {
  const index = await indexAfterCatchUp(context, guest);
  return index === null ? notNow : { type: "answered", value: { index }, body: null };
}

/** Answers as the only member of the cluster that a guest of one database sees. */
async function hubMeta(context: CallContext, guest: Guest): Promise<OutgoingReply<"node-meta">> {
  const commitIndex = await indexAfterCatchUp(context, guest);
  if (commitIndex === null) return notNow;
  const value = { id: hubMember.id, apiUrl: "", version: build.version, commitIndex, leader: hubMember };
  return { type: "answered", value, body: null };
}

async function lease(context: CallContext, guest: Guest, call: IncomingCall<"lease">): Promise<OutgoingReply<"lease">> {
  const { args, signal } = call;
  const { database } = guest;
  if (database !== null && args.database !== undefined) return refusal(oneDatabaseRefusals.namedDatabase);
  const confined = database === null ? call : { ...call, args: { ...args, database: database.name }, signal };
  return atLeader(context, guest, confined, args.step === "await" ? "leaseWaits" : "others");
}

/** The reply to a write names an index that contains it, for which the device waits so that it reads its own writes. */
async function statements(
  context: CallContext,
  guest: Guest,
  call: IncomingCall<StatementsCallName>,
): Promise<OutgoingReply<"statements">> {
  const { host } = context;
  const body = isBytes(call.body) ? call.body : new Uint8Array(0);
  const args = checkStatements(call.args, body, guest);
  if (!args.ok) return refusal(args.error);
  const { kind } = args.value;
  const mayWait = !kind.isReadOnly && kind.format !== null && summaryOf(kind.format, body).baton === null;
  const ledTerm = host.cluster.role === "leader" ? host.cluster.term : null;
  // Only then does a long write step aside for other tenants, which a guest must not be able to prevent.
  const isExtensible = args.value.requestOptions.options.target.database !== undefined;
  const checked = { ...call, args: { ...args.value, isExtensible }, signal: call.signal };
  const reply = await atLeader(context, guest, checked, mayWait ? "writes" : "others");
  if (reply.type !== "answered" || reply.value.type !== "json" || kind.isReadOnly) return reply;
  const hasWrite = ledTerm === host.cluster.term || (await context.catchUp());
  const index = hasWrite ? await context.feed.currentIndex(guest) : null;
  return { ...reply, value: { ...reply.value, index: index ?? unknownIndex } };
}

const otherDatabase = refusalReply(
  "NO_SUCH_DATABASE",
  "these writes are for another database than the token of this guest",
);

/** Covers a wait for the writer, and a write that uses up its time twice. */
const batchMsMax = 120_000;

/** A batch that has had its turn goes on if its guest leaves. A slow write of a short-lived program would otherwise never reach a verdict. */
async function outboxBatch(
  context: CallContext,
  guest: Guest,
  call: IncomingCall<"outbox-send" | "outbox-deliver">,
): Promise<OutgoingReply<"outbox-send">> {
  const { args: delivery, signal } = call;
  const body = isBytes(call.body) ? call.body : new Uint8Array(0);
  const run = async (unpacked: Uint8Array<ArrayBuffer> | null): Promise<OutgoingReply<"outbox-send">> => {
    const batch = readBatch(delivery, unpacked);
    if (!batch.ok) return refusal(batch.error);
    const { writes, details } = batch.value;
    const args = outboxStatements(delivery, guest, details);
    if (args === null) return { type: "answered", value: { ...otherDatabase, served: false }, body: null };
    const name = details === undefined ? "outbox" : "outbox-noted";
    const lasting = { deadlineMs: context.host.nowMs() + batchMsMax, signal: new AbortController().signal };
    return statements(context, guest, { ...call, ...lasting, name, args, body: writes });
  };
  return (
    (await context.batches.unpack(guest.token, { isCompressed: delivery.isCompressed, body, signal }, run)) ?? notNow
  );
}

async function atLeader<N extends CallName>(
  context: CallContext,
  guest: Guest,
  call: IncomingCall<N>,
  share: keyof LeaderShares = "others",
): Promise<OutgoingReply<N>> {
  const bodyBytes = isBytes(call.body) ? call.body.length : 0;
  const free = await context.shares[share].take(guest.token, bodyBytes, call.signal);
  if (free === null) return notNow;
  try {
    const reply = await callLeader(context, guest, call);
    // A cancelled call may still be in the send buffer, which it has left once a later one is answered.
    if (reply.type === "unanswered") await context.catchUp();
    return guest.database === null ? reply : withoutMembers(reply);
  } finally {
    free();
  }
}

/** A refusal names the leader, and the reason for a lost answer may contain its address. */
function withoutMembers<N extends CallName>(reply: OutgoingReply<N>): OutgoingReply<N> {
  if (reply.type === "failed" && reply.error.type === "not-leader") return noLeader;
  const isFreeText = reply.type === "unanswered" && reply.code === undefined;
  return isFreeText ? { type: "unanswered", reason: "the hub has got no answer from its leader" } : reply;
}

/** Makes one attempt at the leader, which checks the token itself. Retrying is up to the guest. */
async function callLeader<N extends CallName>(
  { host, peers }: CallContext,
  guest: Guest,
  call: IncomingCall<N>,
): Promise<OutgoingReply<N>> {
  const { name, args, body, deadlineMs, signal } = call;
  const authorization = isForMembers(name) ? membershipProof(host.clusterId ?? "") : `Bearer ${guest.secret}`;
  if (host.cluster.role === "leader") return peers.called(name, { ...call, authorization, signal });
  const leader = host.cluster.leaderMember;
  if (leader === null) return noLeader;
  const options = { timeoutMs: deadlineMs - host.nowMs(), body, authorization, signal, extended: call.extend };
  const result = await host.network.call(leader.address, name, args, options);
  return result.type === "unsent" ? noLeader : result;
}
