/** What the lists of running and of top statements have in common. */
import type { ComponentChildren, VNode } from "preact";
import { counted, lineOf } from "../parts/wording.ts";
import { queryLink } from "../state/address.ts";
import { explainScript } from "./explain.ts";
import type { Coverage } from "./report.ts";

/** Above the length of the SQL that a node reports. */
const sqlLengthMax = 4000;

function gapOf({ id, status, omitted = 0 }: Coverage): string | null {
  switch (status) {
    case "ok":
      return omitted === 0 ? null : `${id} has left out ${counted(omitted, "row")}.`;
    case "unreachable":
      return `${id} does not answer, so its statements are unknown.`;
  }
}

const gapsShown = 8;

/** Names the members whose rows a list lacks. */
export function Gaps({ nodes }: { readonly nodes: readonly Coverage[] }): VNode {
  const gaps = nodes.flatMap((node) => gapOf(node) ?? []);
  return (
    <ul class="warnings">
      {gaps.slice(0, gapsShown).map((gap) => (
        <li key={gap}>{gap}</li>
      ))}
      {gaps.length > gapsShown && <li>The list lacks rows of {counted(gaps.length - gapsShown, "other member")}.</li>}
    </ul>
  );
}

interface EntryProps {
  /** The figure by which the list is sorted. */
  readonly figure: string;
  readonly sql: string;
  readonly db: string | null;
  /** Empty ones are left out. */
  readonly facts: readonly (string | false | null)[];
  readonly warning: string | false;
  /** Actions besides "Explain". */
  readonly children?: ComponentChildren;
}

/** A statement, with a link that explains it in the editor of its own database. */
export function Entry({ figure, sql, db, facts, warning, children }: EntryProps): VNode {
  const script = explainScript(sql);
  const page = db === null ? "./" : `?db=${encodeURIComponent(db)}`;
  return (
    <li class="entry">
      <b>{figure}</b>
      <div class="grow">
        <code>{lineOf(sql, sqlLengthMax)}</code>
        <p class="quiet">
          {[db ?? "default database", ...facts].filter(Boolean).join(" · ")}
          {warning && <span class="bad"> · {warning}</span>}
        </p>
      </div>
      {script !== "" && (
        <a class="link" href={page + queryLink({ sql: script })}>
          Explain
        </a>
      )}
      {children}
    </li>
  );
}
