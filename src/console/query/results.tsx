import { signal, useSignal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import { useEffect, useLayoutEffect } from "preact/hooks";
import { cutBytes } from "../../core/tabular/writing/mod.ts";
import { apiUrl } from "../client/connection.ts";
import type { Result } from "../client/statements.ts";
import { watch } from "../client/stream.ts";
import { exportQuery, exportResult, type Format } from "../files/export.ts";
import { Button, Choice, Empty, Fault, LiveSwitch } from "../parts/controls.tsx";
import { counted, durationText } from "../parts/wording.ts";
import { isRead, type Statement } from "../sql/statements.ts";
import { queryLink } from "../state/address.ts";
import { complain, notify } from "../state/notice.ts";
import { Chart } from "./chart.tsx";
import { type Effect, remainsOf } from "./effects.ts";
import { ResultGrid } from "./result-grid.tsx";
import { fault, type Outcome, outcome, running, scriptOf } from "./runs.ts";

export const isLive = signal(false);
export const isChart = signal(false);

/** Returns the link that opens a script as results are shown now. */
export const linkTo = (sql: string): string =>
  queryLink({ sql, live: isLive.value ? "" : undefined, chart: isChart.value ? "" : undefined });

function summaryOf({ verb }: Statement, result: Result, effect: Effect | undefined): string {
  const { columns, values = [], more, rows_affected = 0, error } = result;
  if (error !== undefined) return "Error";
  if (effect === "undone") return "Undone";
  if (columns !== undefined && columns.length > 0) return `${more ? "The first " : ""}${counted(values.length, "row")}`;
  const done = { INSERT: "added", REPLACE: "written", UPDATE: "changed", DELETE: "deleted" }[verb];
  return done === undefined ? "Done" : `${counted(rows_affected, "row")} ${done}`;
}

/** Returns the error of a result, and what its script has changed all the same. */
function errorOf({ statements, effects }: Outcome, { error }: Result): string | null {
  if (error === undefined) return null;
  const remains = remainsOf(statements, effects);
  return remains === null ? error : `${error}\n${remains}`;
}

/** Returns the newest result of a live statement, or null. */
function useLiveResult(sql: string | null, shown: Outcome | null): Result | null {
  const live = useSignal<{ readonly of: Outcome | null; readonly sql: string; readonly result: Result } | null>(null);
  useLayoutEffect(() => {
    if (sql === null) return undefined;
    return watch(sql, (result) => {
      if (result.error === undefined) live.value = { of: shown, sql, result };
      else [fault.value, isLive.value] = [`This result can't be live: ${result.error}`, false];
    });
  }, [sql, shown]);
  return live.value?.of === shown && (sql === null || sql === live.value.sql) ? live.value.result : null;
}

function Running({ startMs }: { readonly startMs: number }): VNode {
  const nowMs = useSignal(startMs);
  useEffect(() => {
    const timer = setInterval(() => {
      nowMs.value = performance.now();
    }, 1000);
    return () => clearInterval(timer);
  }, []);
  const seconds = Math.round((nowMs.value - startMs) / 1000);
  return (
    <>
      Running…<span aria-hidden="true">{seconds > 0 && ` ${seconds} s`}</span>
    </>
  );
}

async function share(statements: readonly Statement[]): Promise<void> {
  const link = `${apiUrl.peek()}console/${location.search}${linkTo(scriptOf(statements))}`;
  // A page without HTTPS has no clipboard, except on localhost.
  const isCopied = await navigator.clipboard?.writeText(link).then(
    () => true,
    () => false,
  );
  notify(isCopied ? "Copied the link to this query" : "The address bar has the link to this query");
}

function save(format: Format, statement: Statement, result: Result): void {
  if (isRead(statement)) exportQuery("result", format, statement.sql).catch(complain);
  else if (result.more || result.values?.flat().some((value) => cutBytes(value) !== null))
    notify("The page has only a part of this result, and won't run a write again. Select the rows.", true);
  else exportResult("result", format, result);
}

interface ResultsProps {
  /** The buttons that run statements. */
  readonly children: ComponentChildren;
  /** Is called when the result of a query becomes live or a chart. */
  readonly catchUp: (shown: Statement) => void;
}

/** Opens the result of the statement that has failed, or else the last one. */
function firstTabOf(results: Outcome["results"]): number {
  const failed = results.findIndex(({ error }) => error !== undefined);
  return failed >= 0 ? failed : results.length - 1;
}

type Summarized = Parameters<typeof summaryOf>;

const tabTextOf = (statement: Statement | undefined, result: Summarized[1], effect: Summarized[2]): string =>
  `${statement?.verb}: ${statement ? summaryOf(statement, result, effect).toLowerCase() : ""}`;

interface StatusProps {
  readonly shown: Outcome | null;
  readonly summary: string | undefined;
  readonly isLive: boolean;
}

function Status({ shown, summary = "", isLive }: StatusProps): VNode {
  const text = shown && (isLive ? summary : `${summary} in ${durationText(shown.tookMs)}`);
  return (
    <span class="count grow" role={isLive ? undefined : "status"}>
      {running.value ? <Running key={running.value} {...running.value} /> : text}
    </span>
  );
}

/** The bar below the editor, and the results. */
export function Results({ children, catchUp }: ResultsProps): VNode {
  const shown = outcome.value;
  const { statements = [], results = [], effects = [] } = shown ?? {};
  const picked = useSignal<{ readonly of: Outcome | null; readonly tab: number } | null>(null);
  const tab = picked.value?.of === shown ? picked.value.tab : firstTabOf(results);
  const [statement, first] = [statements[tab], results[tab]];
  const mayBeLive = statement !== undefined && isRead(statement) && first?.error === undefined;
  const live = useLiveResult(mayBeLive && isLive.value ? statement.sql : null, shown);
  const result = (mayBeLive && live) || first;
  const hasRows = result?.columns !== undefined && result.columns.length > 0;
  const summary = statement && result && summaryOf(statement, result, effects[tab]);
  return (
    <>
      <div class="bar tools">
        {children}
        {mayBeLive && (
          <LiveSwitch
            isOn={isLive.value}
            set={(isOn) => {
              [isLive.value, fault.value] = [isOn, null];
              if (isOn) catchUp(statement);
            }}
          />
        )}
        <Status shown={shown} summary={summary} isLive={live !== null} />
        {statement && result && hasRows && (
          <>
            <Choice
              options={["Table", "Chart"]}
              chosen={isChart.value ? 1 : 0}
              choose={(at) => {
                isChart.value = at === 1;
                if (at === 1 && mayBeLive) catchUp(statement);
              }}
            />
            <Button onClick={() => save("csv", statement, result)}>CSV</Button>
            <Button onClick={() => save("lossless.csv", statement, result)}>Lossless CSV</Button>
            <Button onClick={() => save("json", statement, result)}>JSON</Button>
            <Button onClick={() => void share(statements)}>Share</Button>
          </>
        )}
      </div>
      {results.length > 1 && (
        <div class="result-tabs">
          <Choice
            options={results.map((one, at) => `${at + 1}. ${tabTextOf(statements[at], one, effects[at])}`)}
            chosen={tab}
            choose={(at) => {
              picked.value = { of: shown, tab: at };
            }}
          />
        </div>
      )}
      <Fault text={fault.value ?? (shown && result && errorOf(shown, result))} />
      <div class={running.value ? "result waiting" : "result"} key={`${shown?.tookMs} ${tab}`}>
        {result && hasRows && (isChart.value ? <Chart result={result} /> : <ResultGrid result={result} />)}
        {result && !hasRows && result.error === undefined && (
          <Empty>
            <p>{summary}.</p>
          </Empty>
        )}
      </div>
    </>
  );
}
