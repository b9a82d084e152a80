import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { may } from "../client/session.ts";
import { followError } from "../client/stream.ts";
import { Button, Empty, Fault, LiveSwitch } from "../parts/controls.tsx";
import { clockText, grouped } from "../parts/wording.ts";
import { type Change, keyAfter } from "../sql/changes.ts";
import { tableLink } from "../state/address.ts";
import { type Commit, commits, follow, gapMs, isFollowing } from "../state/commits.ts";
import { tableNamed, tables } from "../state/schema.ts";
import { ChangeValues } from "./change-values.tsx";
import { rowName } from "./row-name.ts";
import { UndoBar } from "./undo-bar.tsx";

const verbs = { INSERT: "added", UPDATE: "changed", DELETE: "deleted", SCHEMA: "schema" } as const;
const [commitsShown, changesShown, changesOpened] = [100, 8, 500];

function ChangeLine({ change }: { readonly change: Change }): VNode {
  const table = tableNamed(change.table);
  const filter = (table && change.op !== "DELETE" && keyAfter(table, change)) || undefined;
  return (
    <p class={change.op === "SCHEMA" ? "change schema" : "change"}>
      <span class="quiet">{verbs[change.op]}</span>{" "}
      {change.op !== "SCHEMA" && (
        <>
          {table ? <a href={tableLink(table.name, { filter })}>{table.name}</a> : <span>{change.table}</span>}{" "}
          <span class="quiet right">{rowName(change)}</span>{" "}
        </>
      )}
      <ChangeValues change={change} isExpandable />
    </p>
  );
}

function Nothing(): VNode {
  if (isFollowing.value)
    return (
      <Empty>
        <p>Waiting for the next commit. Change a row, here or anywhere else, and it appears.</p>
      </Empty>
    );
  return (
    <Empty>
      <p>
        Nodes record changes while somebody follows them, and for an hour after that. Small writes are up to 40 % dearer
        meanwhile.
      </p>
      <Button kind="main" onClick={() => follow(true)}>
        Follow changes
      </Button>
    </Empty>
  );
}

/** Commits as they happen, with old and new values. */
export function ChangesView(): VNode {
  const only = useSignal("");
  /** The list as it was when somebody paused it. */
  const paused = useSignal<readonly Commit[] | null>(null);
  /** The list as it was when the pointer came to a button, which must not move away. */
  const held = useSignal<readonly Commit[] | null>(null);
  const undone = useSignal<{ readonly commit: Commit; readonly list: readonly Commit[] } | null>(null);
  /** Index of the commit that shows more of its changes. */
  const opened = useSignal(-1);
  const list = undone.value?.list ?? paused.value ?? held.value ?? commits.value;
  const isChosen = ({ table }: Change): boolean => only.value === "" || table === only.value;
  const shown = list.filter(({ changes }) => changes.some(isChosen)).slice(0, commitsShown);
  const isLive = isFollowing.value && paused.value === null && undone.value === null;

  function setLive(isOn: boolean): void {
    [paused.value, undone.value] = [isOn ? null : list, null];
    if (isOn) follow(true);
  }
  const hold = (kept: readonly Commit[] | null): void => {
    held.value = kept;
  };
  const propose = (commit: Commit | null): void => {
    [undone.value, held.value] = [commit && { commit, list }, null];
  };

  return (
    <div class="page">
      <header class="bar">
        <h1>Changes</h1>
        <span class="count grow">{gapMs.value !== null && `Some before ${clockText(gapMs.value)} are missing.`}</span>
        <LiveSwitch isOn={isLive} set={setLive} />
        <select
          aria-label="Table"
          value={only.value}
          onChange={({ currentTarget }) => {
            only.value = currentTarget.value;
          }}
        >
          <option value="">All tables</option>
          {tables.value?.map(
            ({ name, type }) =>
              type === "table" && (
                <option key={name} value={name}>
                  {name}
                </option>
              ),
          )}
        </select>
      </header>
      <Fault text={followError.value} />
      {shown.length === 0 ? (
        <Nothing />
      ) : (
        <ol class="commits">
          {shown.map((commit) => {
            const changes = commit.changes.filter(isChosen);
            const isOpened = opened.value === commit.index;
            const count = isOpened ? changesOpened : changesShown;
            const more = (only.value === "" ? commit.changeCount : changes.length) - count;
            return (
              <li key={commit.index} class={commit === undone.value?.commit ? "chosen" : ""}>
                <time title={`Entry ${grouped(commit.index)}`}>{clockText(commit.timeMs)}</time>
                <div>
                  {changes.slice(0, count).map((change, at) => (
                    <ChangeLine key={at} change={change} />
                  ))}
                  {more > 0 && isOpened && <p class="quiet">and {grouped(more)} more</p>}
                  {more > 0 && !isOpened && (
                    <Button
                      kind="link"
                      onClick={() => {
                        opened.value = commit.index;
                      }}
                    >
                      and {grouped(more)} more
                    </Button>
                  )}
                </div>
                {may("execute") && (
                  <span
                    onPointerEnter={({ pointerType }) => hold(pointerType === "mouse" ? list : null)}
                    onPointerLeave={() => hold(null)}
                  >
                    <Button
                      kind="link"
                      class="on-hover"
                      label={`Undo… entry ${commit.index}`}
                      onClick={() => propose(commit)}
                    >
                      Undo…
                    </Button>
                  </span>
                )}
              </li>
            );
          })}
        </ol>
      )}
      {undone.value && (
        <UndoBar key={undone.value.commit.index} commit={undone.value.commit} close={() => propose(null)} />
      )}
    </div>
  );
}
