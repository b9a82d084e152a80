import type { VNode } from "preact";
import { isLost } from "../client/connection.ts";
import { may, session } from "../client/session.ts";
import { backupFile } from "../files/chosen-file.ts";
import { clockText, counted, durationText } from "../parts/wording.ts";
import { type Cluster, type ClusterEvent, cluster, isUp, spareVoters } from "../state/cluster.ts";
import { Backups, Restore } from "./backups.tsx";
import { Guests } from "./guests.tsx";
import { Members } from "./members.tsx";
import { Space } from "./space.tsx";
import { Trends } from "./trends.tsx";

const eventsShown = 12;

function summaryOf(state: Cluster): string {
  const { nodes, leader, isOutdated } = state;
  if (isOutdated) return "The state of the cluster is unknown.";
  if (nodes.length === 1 && nodes[0]?.role === "replica")
    return `This node is a guest, and ${leader === null ? "gets no updates from" : "follows"} its hub.`;
  if (nodes.length === 1) return "One node. With three, the cluster survives the failure of one.";
  const answering = `${nodes.filter(isUp).length} of ${nodes.length} nodes answer.`;
  const spare = spareVoters(state);
  if (leader === null)
    return `${answering} ${spare < 0 ? "Writes wait for a majority." : "They are choosing a leader."}`;
  if (spare > 0) return `${answering} The cluster survives the failure of ${counted(spare, "voter")}.`;
  return `${answering} Writes stop if ${nodes.every(isUp) ? "a" : "another"} voter fails.`;
}

/** Returns an event in words. `before` is the previous event about leaders. */
function eventText({ type, node, time }: ClusterEvent, before: ClusterEvent | undefined): string {
  switch (type) {
    case "leader":
      return `${node} became the leader${before?.type === "no-leader" ? ` after ${durationText(time - before.time)}` : ""}`;
    case "no-leader":
      return "The cluster had no leader";
    case "joined":
    case "left":
    case "started":
      return `${node} ${type}`;
    case "unreachable":
      return `${node} stopped answering`;
    case "reachable":
      return `${node} answered again`;
  }
}

function Overview({ state }: { readonly state: Cluster }): VNode {
  const pid = state.nodes.find(({ role }) => role === "leader")?.pid ?? null;
  const events = state.events.toSorted((a, b) => a.time - b.time).reverse();
  return (
    <>
      <Members cluster={state} />
      {pid !== null && spareVoters(state) > 0 && (
        <p class="try">
          To try a failover in a test cluster, stop the leader with <code>kill {pid}</code> on its machine, and watch
          this page. Then start it again.
        </p>
      )}
      {session.value?.methods.includes("token") && <Guests timeMs={state.time} />}
      {events.length > 0 && <h2>What happened</h2>}
      <ol class="events">
        {events.slice(0, eventsShown).map((event, at) => (
          <li key={at}>
            <time title={new Date(event.time).toISOString()}>{clockText(event.time)}</time>{" "}
            {eventText(
              event,
              events.slice(at + 1).find(({ type }) => type.endsWith("leader")),
            )}
          </li>
        ))}
      </ol>
      <Trends />
    </>
  );
}

/** The nodes, what has happened to them, and backups. */
export function ClusterView(): VNode {
  const state = cluster.value;
  const isBad = isLost.value || (state?.leader === null && spareVoters(state) < 0);
  return (
    <div class="page">
      <header class="bar">
        <h1>Cluster</h1>
        <span class={isBad ? "count bad" : "count"} role="status">
          {isLost.value ? "The node does not answer." : state && summaryOf(state)}
        </span>
      </header>
      <div class="sheet">
        {state && <Overview state={state} />}
        {(may("backup") || may("load")) && <Backups />}
        {may("query") && session.value?.database === undefined && <Space />}
      </div>
      {backupFile.value && <Restore key={backupFile.value} backup={backupFile.value} />}
    </div>
  );
}
