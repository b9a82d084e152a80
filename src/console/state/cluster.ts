/** The members of the cluster. The page asks for them in short requests, since its one stream is taken. */

import { effect, signal } from "@preact/signals";
import { asOwnSql, noLeader } from "../../core/client/protocol/mod.ts";
import { apiUrl, homeUrl, NoResponse, Refusal, sendOnce, setMajority, setSpares } from "../client/connection.ts";
import { unlessSilent } from "../client/link-activity.ts";
import { may, session } from "../client/session.ts";
import { isVisible } from "../client/stream.ts";
import { address } from "./address.ts";

export interface Member {
  readonly id: string;
  /** "unknown" is the page's own word, for the time in which it gets no report. */
  readonly role: "leader" | "follower" | "candidate" | "replica" | "unreachable" | "unknown";
  readonly voter: boolean;
  readonly api_url: string | null;
  readonly version: string | null;
  readonly index: number | null;
  readonly lag: number | null;
  readonly database_bytes: number | null;
  readonly memory_bytes: number | null;
  readonly started_at: number | null;
  readonly pid: number | null;
}

export interface ClusterEvent {
  readonly time: number;
  readonly type: "leader" | "no-leader" | "joined" | "left" | "unreachable" | "reachable" | "started";
  readonly node: string | null;
  readonly term: number;
}

export interface Cluster {
  readonly time: number;
  /** The node that has answered. */
  readonly node: string;
  readonly leader: string | null;
  readonly nodes: readonly Member[];
  readonly events: readonly ClusterEvent[];
  /** Set if the last request for a report has failed. */
  readonly isOutdated?: true;
}

const answerTimeoutMs = 8000;

export const cluster = signal<Cluster | null>(null);

export const isUp = ({ role }: Member): boolean => role !== "unreachable" && role !== "unknown";

/** Returns the number of voters that may still fail. It is negative without a majority. */
export function spareVoters({ nodes }: Cluster): number {
  const voters = nodes.filter(({ voter }) => voter);
  return voters.filter(isUp).length - Math.floor(voters.length / 2) - 1;
}

/** Returns the root of a member's API, or null if it is unknown. */
export const rootOf = ({ api_url }: Member): string | null =>
  api_url !== null && /^https?:\/\//.test(api_url) ? api_url.replace(/\/?$/, "/") : null;

/** Adds to a node that doesn't answer the last entry that it had, so that one sees it fall behind. */
function withLastEntry(member: Member, { nodes }: Cluster): Member {
  const index = cluster.peek()?.nodes.find(({ id }) => id === member.id)?.index ?? null;
  if (isUp(member) || index === null) return member;
  return { ...member, index, lag: Math.max(index, ...nodes.map((other) => other.index ?? 0)) - index };
}

function take(fresh: Cluster): void {
  cluster.value = { ...fresh, nodes: fresh.nodes.map((member) => withLastEntry(member, fresh)) };
  setMajority(fresh.leader !== null || spareVoters(fresh) >= 0);
  // A login belongs to one node.
  if (session.peek()?.login !== "none") return;
  const isHome = ({ id }: Member): boolean => id === fresh.node && apiUrl.peek() === homeUrl;
  setSpares(fresh.nodes.flatMap((member) => (isUp(member) && !isHome(member) ? (rootOf(member) ?? []) : [])));
}

/** Keeps only the names and addresses of the last report, so that its states don't pass for the current ones. */
function outdate(error: unknown): void {
  const last = cluster.peek();
  if (last === null) return;
  const nodes = last.nodes.map(
    (member): Member => ({
      ...member,
      role: member.id === last.node && error instanceof NoResponse ? "unreachable" : "unknown",
      lag: null,
      database_bytes: null,
      memory_bytes: null,
      started_at: null,
      pid: null,
    }),
  );
  cluster.value = { ...last, leader: null, nodes, isOutdated: true };
}

/** Finds out whether a read reaches a leader, for users who may not see the members. The timeout outlasts an election. */
const probeLeader = (signal: AbortSignal): Promise<void> =>
  sendOnce(`db/query?q=${encodeURIComponent(asOwnSql("SELECT 1"))}&timeout=2s`, { signal }).then(
    () => setMajority(true),
    (error) => void (error instanceof Refusal && error.message.includes(noLeader) && setMajority(false)),
  );

/** Keeps `cluster` up to date. Returns the function that ends this. */
export function followCluster(): () => void {
  let [askedMs, isAsking] = [Number.NEGATIVE_INFINITY, false];
  async function ask(): Promise<void> {
    const intervalMs = !isVisible.peek() ? 30_000 : address.peek().view === "cluster" ? 500 : 1500;
    if (isAsking || performance.now() < askedMs + intervalMs) return;
    [askedMs, isAsking] = [performance.now(), true];
    await unlessSilent(answerTimeoutMs, async (signal) => {
      if (may("status")) await sendOnce<Cluster>("cluster", { signal }).then(take, outdate);
      else await probeLeader(signal);
    });
    isAsking = false;
  }
  return effect(() => {
    if (!may("status") && !may("query")) return undefined;
    void ask();
    const timer = setInterval(ask, 250);
    return () => clearInterval(timer);
  });
}
