import type { ComponentChildren, VNode } from "preact";
import { Fault } from "./controls.tsx";
import { counted, lineOf } from "./wording.ts";

const shownMax = 50;

/** Statements, one a line. */
export const SqlLines = ({ statements }: { readonly statements: readonly string[] }): VNode => (
  // biome-ignore lint/a11y/noNoninteractiveTabindex: keys scroll it.
  <code class="sql-lines" tabIndex={0}>
    {statements.slice(0, shownMax).map((sql, index) => (
      <span key={index}>{lineOf(sql, 1000)}</span>
    ))}
    {statements.length > shownMax && <span class="quiet">and {counted(statements.length - shownMax, "other")}</span>}
  </code>
);

interface Props {
  readonly label: string;
  readonly question?: string | undefined;
  readonly statements: readonly string[];
  /** Shown below the question and the fault. */
  readonly details?: ComponentChildren;
  readonly fault?: string | null;
  readonly onEscape?: () => void;
  /** The buttons. */
  readonly children: ComponentChildren;
}

/** A bar with statements that have not been sent yet. */
export const Proposal = ({ label, question, statements, details, fault, onEscape, children }: Props): VNode => (
  <section class="proposal" aria-label={label} onKeyDown={({ key }) => key === "Escape" && onEscape?.()}>
    <div>
      {question !== undefined && <p role="status">{question}</p>}
      <Fault text={fault} />
      {details}
      {statements.length > 0 && <SqlLines statements={statements} />}
    </div>
    <footer>{children}</footer>
  </section>
);
