import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { may } from "../client/session.ts";
import { Button, Shortcut } from "../parts/controls.tsx";
import { isTelephone, useFirstFocus } from "../parts/hooks.ts";
import { Proposal } from "../parts/proposal.tsx";
import { isRead, type Statement, splitStatements } from "../sql/statements.ts";
import { type Address, address, go } from "../state/address.ts";
import { rememberedInTab } from "../state/remembered.ts";
import { tables } from "../state/schema.ts";
import { Editor } from "./editor.ts";
import { History } from "./history.tsx";
import { addressMark, markAddress } from "./own-address.ts";
import type { Question } from "./rehearsal.ts";
import { isChart, isLive, linkTo, Results } from "./results.tsx";
import {
  addToHistory,
  answer,
  history,
  outcome,
  question,
  running,
  runOrAsk,
  runReads,
  scriptOf,
  stop,
} from "./runs.ts";

const text = rememberedInTab("draft", "");

/** Browsers refuse much longer addresses. */
const linkLengthMax = 100_000;

/** Puts the editor's text into the history before another takes its place. */
function setDraftAside(next: string): void {
  const plain = (sql: string): string => sql.trim().replace(/;$/, "");
  const draft = text.peek();
  if (!["", next, ...history.peek()].map(plain).includes(plain(draft))) addToHistory(draft.trim());
}

function Asking({ asked }: { readonly asked: Question }): VNode {
  const bar = useFirstFocus<HTMLDivElement>("button");
  return (
    <div ref={bar}>
      <Proposal
        label="Question"
        question={asked.text}
        statements={asked.statements.map(({ sql }) => sql)}
        onEscape={() => answer(false)}
      >
        <Button onClick={() => answer(false)}>Cancel</Button>
        <Button kind="danger" onClick={() => answer(true)}>
          {asked.action}
        </Button>
      </Proposal>
    </div>
  );
}

/** The editor and its results. A query in the address runs at once, on the route that can't write. */
export function QueryView(): VNode {
  const host = useRef<HTMLDivElement>(null);
  const editor = useRef<Editor | null>(null);
  /** The address that this view has set itself. */
  const own = useRef<Address | null>(null);
  /** The address with which the view has appeared, as after a reload. */
  const first = useRef(address.peek());

  function run(isAll: boolean): void {
    const statements = editor.current?.statements(isAll) ?? [];
    if (statements.length > 0) void (may("execute") ? runOrAsk : runReads)(statements);
  }

  /** Runs the query at the cursor if the editor no longer has the one whose result is shown. */
  function catchUp(shown: Statement): void {
    if (editor.current === null || editor.current.statements(true).some(({ sql }) => sql === shown.sql)) return;
    const statements = editor.current.statements(false);
    if (statements.length > 0 && statements.every(isRead) && !running.peek()?.mayWrite) void runReads(statements);
  }

  function open(sql: string): void {
    setDraftAside(sql);
    editor.current?.setText(sql);
    if (!isTelephone()) editor.current?.focus();
  }

  useLayoutEffect(() => {
    if (host.current === null) return undefined;
    const onText = (typed: string): void => {
      text.value = typed;
    };
    const created = new Editor(host.current, text.peek(), { onText, onRun: run });
    editor.current = created;
    open(text.peek());
    return () => created.destroy();
  }, []);

  useLayoutEffect(() => editor.current?.setTables(tables.value ?? []), [tables.value]);

  useLayoutEffect(() => {
    const { view, parameters } = address.value;
    const { sql, live, chart } = parameters;
    if (view !== "query" || sql === undefined || address.value === own.current) return;
    const mark = addressMark();
    // A reload, or a return from another view, brings the results back and leaves the text alone.
    const isReturn = mark === "this user" && address.value === first.current;
    if (mark === "another user" || (isReturn && text.peek() === "")) return go("#query", "replace");
    if (!isReturn) open(sql);
    markAddress();
    isLive.value = live !== undefined;
    isChart.value = chart !== undefined;
    outcome.value = null;
    const statements = splitStatements(sql);
    if (statements.length > 0 && statements.every(isRead)) void runReads(statements);
  }, [address.value]);

  useLayoutEffect(() => {
    const statements = outcome.value?.statements;
    if (statements === undefined || address.peek().view !== "query") return;
    const link = linkTo(scriptOf(statements));
    go(statements.every(isRead) && link.length <= linkLengthMax ? link : "#query", "replace");
    markAddress();
    own.current = address.peek();
  }, [outcome.value, isLive.value, isChart.value]);

  return (
    <div class="page query">
      <h1 class="unseen">Query</h1>
      <div ref={host} class="editor" />
      <Results catchUp={catchUp}>
        <Button kind="main" onClick={() => run(false)}>
          Run
          <Shortcut name="Enter" />
        </Button>
        {/;\s*\S/.test(text.value) && <Button onClick={() => run(true)}>Run all</Button>}
        {running.value && (
          <Button class="late" onClick={stop}>
            Stop
          </Button>
        )}
      </Results>
      {question.value && <Asking asked={question.value} />}
      <History open={open} link={text.value.trim() === "" ? null : linkTo(text.value)} />
    </div>
  );
}
