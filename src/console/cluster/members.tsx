import type { VNode } from "preact";
import { sendOnce } from "../client/connection.ts";
import { may } from "../client/session.ts";
import { useAction } from "../parts/action.ts";
import { Button } from "../parts/controls.tsx";
import { durationText, grouped, sizeText } from "../parts/wording.ts";
import { type Cluster, isUp, type Member, rootOf } from "../state/cluster.ts";
import { complain } from "../state/notice.ts";
import { MemberDot } from "./member-dot.tsx";

const roles = {
  leader: "leader",
  follower: "follower",
  candidate: "candidate",
  replica: "read replica",
  unreachable: "no answer",
  unknown: "unknown",
} as const;

/** Entries by which a healthy node may trail, since the nodes are not asked at the same instant. */
const lagTolerated = 2;

const known = (value: number | null, text: (value: number) => string): string => (value === null ? "" : text(value));

const roleChanges = {
  promote: { label: "Promote", effect: "It will vote, so the quorum depends on it." },
  demote: { label: "Demote", effect: "It will be a read replica, which has no vote and never leads." },
} as const;

function RoleButton({ id, voter }: Pick<Member, "id" | "voter">): VNode | null {
  const { isBusy, start } = useAction(complain);
  const change = voter ? "demote" : "promote";
  const { label, effect } = roleChanges[change];
  if (!may(change)) return null;
  async function ask(): Promise<void> {
    if (confirm(`${label} ${id}? ${effect}`)) await sendOnce(change, { body: { id } });
  }
  return (
    <Button kind="link" label={`${label} ${id}`} isBusy={isBusy} onClick={() => start(ask)}>
      {label}
    </Button>
  );
}

function MemberRow({ member, cluster }: { readonly member: Member; readonly cluster: Cluster }): VNode {
  const { id, role, lag } = member;
  const moving = useAction(complain);
  const root = rootOf(member);
  return (
    <tr class={role === "unreachable" ? "bad" : ""}>
      <td title={member.version ?? undefined}>
        <MemberDot member={member} /> <b>{id}</b>{" "}
        {root !== null && (
          <a class="quiet wide" href={`${root}console/${location.search}#cluster`}>
            {root.replace(/^https?:\/\/|\/$/g, "")}
          </a>
        )}
      </td>
      <td>
        {role === "leader" ? <b>{roles[role]}</b> : roles[role]}
        {!isUp(member) && !member.voter && " (replica)"}
      </td>
      <td class="right wide">{known(member.index, grouped)}</td>
      <td>
        {lag !== null && lag <= lagTolerated && isUp(member) ? (
          <span class="quiet">in step</span>
        ) : (
          known(lag, (entries) => `${grouped(entries)} ${entries === 1 ? "entry" : "entries"}`)
        )}
      </td>
      <td class="right wide">{known(member.database_bytes, sizeText)}</td>
      <td class="right wide">{known(member.memory_bytes, sizeText)}</td>
      <td class="right wide">{known(member.started_at, (startMs) => durationText(cluster.time - startMs))}</td>
      <td class="right">
        {role === "follower" && may("leader-ops") && (
          <Button
            kind="link"
            label={`Make leader: ${id}`}
            isBusy={moving.isBusy}
            onClick={() => moving.start(() => sendOnce("leader?wait", { body: { id } }))}
          >
            Make leader
          </Button>
        )}
        {cluster.nodes.length > 1 && !cluster.isOutdated && <RoleButton id={id} voter={member.voter} />}
      </td>
    </tr>
  );
}

/** The table of the nodes. */
export const Members = ({ cluster }: { readonly cluster: Cluster }): VNode => (
  <table class="list members">
    <thead>
      <tr>
        <th>Node</th>
        <th>Role</th>
        <th class="right wide">Entry</th>
        <th>Behind</th>
        <th class="right wide">Database</th>
        <th class="right wide">Memory</th>
        <th class="right wide">Up for</th>
        <th>
          <span class="unseen">Actions</span>
        </th>
      </tr>
    </thead>
    <tbody>
      {cluster.nodes.map((member) => (
        <MemberRow key={member.id} member={member} cluster={cluster} />
      ))}
    </tbody>
  </table>
);
