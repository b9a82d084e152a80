import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { may } from "../client/session.ts";
import { followError } from "../client/stream.ts";
import { transact } from "../client/transaction.ts";
import { useAction } from "../parts/action.ts";
import { Button, Empty, Fault, LiveSwitch } from "../parts/controls.tsx";
import { useFirstFocus } from "../parts/hooks.ts";
import { Proposal } from "../parts/proposal.tsx";
import { clockText, counted, grouped } from "../parts/wording.ts";
import { type Change, keyAfter } from "../sql/changes.ts";
import { reverseOf } from "../sql/undo.ts";
import { tableLink } from "../state/address.ts";
import { type Commit, commits, follow, gapMs, isFollowing } from "../state/commits.ts";
import { notify } from "../state/notice.ts";
import { tableNamed, tables } from "../state/schema.ts";
import { ChangeValues, rowName } from "./change-values.tsx";

/** Returns why a commit can't be taken back, or null. */
function obstacleOf({ changes, changeCount }: Commit): string | null {
  if (changes.length < changeCount)
    return `This commit has ${grouped(changeCount)} changes. The page keeps too few of them to undo it.`;
  if (changes.some(({ op }) => op === "SCHEMA"))
    return "This commit has changed the schema, which can't be undone here.";
  for (const { table, before, after } of changes) {
    const columns = tableNamed(table)?.columns;
    if (columns === undefined) return `The table ${table} is gone.`;
    const gone = Object.keys(before ?? after ?? {}).find((field) => !columns.some(({ name }) => name === field));
    if (gone !== undefined) return `The table ${table} has no column ${gone} any more.`;
  }
  return null;
}

/** The SQL that takes a commit back, newest change first. */
function Undo({ commit, close }: { readonly commit: Commit; readonly close: () => void }): VNode {
  const undoing = useAction();
  const bar = useFirstFocus<HTMLDivElement>("button");
  const obstacle = obstacleOf(commit);
  const statements = (obstacle === null ? commit.changes : []).toReversed().flatMap((change) => {
    const table = tableNamed(change.table);
    return (table && reverseOf(table, change, tables.value ?? [])) ?? [];
  });

  async function undo(): Promise<void> {
    // A cascade deletes the parent first, so its children come back before it.
    const [, ...results] = await transact(["PRAGMA defer_foreign_keys=ON", ...statements]);
    const undone = results.filter(({ rows_affected }) => rows_affected).length;
    const left = statements.length - undone;
    notify(
      `Undid ${counted(undone, "change")}${left === 0 ? "" : `. Left ${counted(left, "row")} that changed since.`}`,
      undone === 0,
    );
    close();
  }

  const question =
    obstacle ??
    (statements.length === 0
      ? "This commit has left all values as they were."
      : "Rows that have changed since stay as they are.");
  return (
    <div ref={bar}>
      <Proposal label="Undo" question={question} statements={statements} fault={undoing.fault} onEscape={close}>
        <Button onClick={close}>Cancel</Button>
        {statements.length > 0 && (
          <Button kind="danger" isBusy={undoing.isBusy} onClick={() => undoing.start(undo)}>
            Undo {counted(statements.length, "change")}
          </Button>
        )}
      </Proposal>
    </div>
  );
}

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
      <ChangeValues change={change} />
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
        <Undo key={undone.value.commit.index} commit={undone.value.commit} close={() => propose(null)} />
      )}
    </div>
  );
}
