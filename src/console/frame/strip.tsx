import type { VNode } from "preact";
import { rowName } from "../changes/row-name.ts";
import { isLost } from "../client/connection.ts";
import { mayFully, session } from "../client/session.ts";
import { MemberDot } from "../cluster/member-dot.tsx";
import { ChangeValues } from "../data/later-panels.tsx";
import { Button } from "../parts/controls.tsx";
import { clockText, counted, grouped } from "../parts/wording.ts";
import { cluster, isUp, rootOf } from "../state/cluster.ts";
import { commits, follow, isFollowing } from "../state/commits.ts";

function Health(): VNode {
  const { nodes = [], isOutdated } = cluster.value ?? {};
  const up = nodes.filter(isUp).length;
  const count = up === nodes.length ? counted(up, "node") : `${up} of ${nodes.length} nodes`;
  if (nodes.length === 0) return <span class="health" />;
  return (
    <a class="health" href="#cluster">
      {nodes.slice(0, 9).map((node) => (
        <MemberDot key={node.id} member={node} />
      ))}
      <span>{isOutdated ? "No report" : count}</span>
    </a>
  );
}

/** The note that no node answers, with links to the others. A login is not valid there. */
function Lost(): VNode {
  const { nodes = [], node } = cluster.value ?? {};
  const others =
    session.value?.login === "none" ? [] : nodes.filter((other) => other.id !== node && rootOf(other) !== null);
  return (
    <p class="latest" role="alert">
      <span class="bad">The node does not answer. This page keeps trying.</span>
      {others.map((other) => (
        <a key={other.id} class="link" href={`${rootOf(other)}console/${location.search}${location.hash}`}>
          Go on at {other.id}
        </a>
      ))}
    </p>
  );
}

function Latest(): VNode {
  const [commit] = commits.value;
  const change = commit?.changes[0];
  if (!isFollowing.value)
    return (
      <Button
        kind="link"
        title="Nodes then record changes, which makes small writes up to 40 % dearer."
        onClick={() => follow(true)}
      >
        Follow changes
      </Button>
    );
  return (
    <a class="latest" href="#changes">
      {commit === undefined || change === undefined ? (
        <span class="quiet">No change since you opened this page</span>
      ) : (
        <>
          <time>{clockText(commit.timeMs)}</time> <b>{change.op === "SCHEMA" ? "schema" : change.table}</b>{" "}
          <span class="quiet">{rowName(change)}</span> {change.op === "DELETE" && <span>deleted</span>}{" "}
          <ChangeValues change={change} />{" "}
          {commit.changeCount > 1 && <span class="quiet wide">and {grouped(commit.changeCount - 1)} more</span>}
        </>
      )}
    </a>
  );
}

/** The bottom of every view: the nodes, and the newest commit. */
export const Strip = (): VNode => (
  <footer class="strip">
    <Health />
    {isLost.value ? <Lost /> : mayFully("query") && <Latest />}
  </footer>
);
