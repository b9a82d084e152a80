import type { VNode } from "preact";
import { pause, sendOnce } from "../client/connection.ts";
import { unlessSilent } from "../client/link-activity.ts";
import { isVisible } from "../client/stream.ts";
import { useLoading } from "../parts/loading.ts";
import { Plot } from "../parts/plot.tsx";
import { clockText } from "../parts/wording.ts";
import {
  gapMs,
  type Measure,
  piecesOf,
  type Report,
  shownMs,
  type Timeline,
  type Values,
  withReport,
} from "./samples.ts";

const pollMs = 2500;
const silenceMsMax = 10_000;

/** Returns a function that adds up some metrics of a namespace, and scales the sum. */
const sumOf =
  (namespace: string, names: readonly string[], factor = 1): Measure["read"] =>
  (values: Values) =>
    factor * names.reduce((sum, name) => sum + (values[namespace]?.[name] ?? Number.NaN), 0);

const measures: Readonly<Record<string, Measure>> = {
  "Commits a second": { isRate: true, read: sumOf("raft", ["applied_index"]) },
  "Requests a second": { isRate: true, read: sumOf("http", ["executions", "queries", "requests"]) },
  "Failed statements a second": { isRate: true, read: sumOf("db", ["execution_errors", "query_errors"]) },
  "CPU in % of a core": { isRate: true, read: sumOf("process", ["cpu_seconds_total"], 100) },
  "Memory in MB": { isRate: false, read: sumOf("process", ["resident_memory_bytes"], 1e-6) },
  "Database and recent log in MB": { isRate: false, read: sumOf("store.files", ["database_size", "wal_size"], 1e-6) },
};

async function extended(known: Timeline | null, signal: AbortSignal): Promise<Timeline> {
  const last = known?.samples.at(-1);
  const query = last === undefined ? "" : `?since=${new Date(last.timeMs).toISOString()}`;
  const report = await sendOnce<Report>(`metrics/samples${query}`, { signal });
  // After a failover, another node answers.
  return known === null || known.node === report.id ? withReport(known?.samples ?? [], report) : extended(null, signal);
}

async function followSamples(show: (timeline: Timeline) => void, closed: AbortSignal): Promise<void> {
  let timeline: Timeline | null = null;
  let answeredMs = 0;
  while (!closed.aborted) {
    const known: Timeline | null = timeline;
    const fresh: Timeline | null = isVisible.peek()
      ? await unlessSilent(silenceMsMax, (signal) => extended(known, signal)).catch(() => null)
      : null;
    if (fresh !== null) {
      timeline = fresh;
      answeredMs = performance.now();
    }
    // The axis moves on while the node is silent, so that the lines visibly end.
    if (timeline !== null) show({ ...timeline, endMs: timeline.endMs + performance.now() - answeredMs });
    await pause(pollMs);
  }
}

const format = (value: number): string => value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 2 : 0 });

function Trend({ label, measure, timeline }: { label: string; measure: Measure; timeline: Timeline }): VNode {
  const { endMs } = timeline;
  const startMs = endMs - shownMs;
  const samples = timeline.samples.filter(({ timeMs }) => timeMs >= startMs);
  const pieces = piecesOf(samples, measure).map((piece) =>
    piece.map(({ timeMs, value }) => ({ name: clockText(timeMs), place: timeMs, value })),
  );
  const axis = [startMs, endMs - shownMs / 2, endMs].map((place) => ({ name: clockText(place).slice(0, 5), place }));
  const starts = [...new Set(samples.map(({ startedMs }) => startedMs))].filter((place) => place >= startMs);
  const marks = starts.map((place) => ({ name: `started ${clockText(place)}`, place }));
  const newest = pieces.at(-1)?.at(-1);
  return (
    <figure>
      <figcaption>
        {label} <b>{newest !== undefined && endMs - newest.place <= gapMs ? format(newest.value) : "–"}</b>
      </figcaption>
      <Plot label={label} pieces={pieces} axis={axis} marks={marks} format={format} />
    </figure>
  );
}

/** Plots of the last half hour on the node that answers the page. */
export function Trends(): VNode | null {
  const timeline = useLoading(followSamples, []).value;
  if (timeline === undefined) return null;
  return (
    <section aria-label="The last half hour">
      <h2>The last half hour on {timeline.node}</h2>
      <div class="trends">
        {Object.entries(measures).map(([label, measure]) => (
          <Trend key={label} label={label} measure={measure} timeline={timeline} />
        ))}
      </div>
    </section>
  );
}
