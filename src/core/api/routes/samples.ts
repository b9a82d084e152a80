/** Routes for the recent history of this node's metrics, in rqlite's formats. */

import { done, failed, goDuration, goTime, type Outcome, parseGoTime, present } from "../../base/mod.ts";
import {
  type ApiContext,
  type ApiHandler,
  type ApiResponse,
  type MetricDefinition,
  type MetricSample,
  type MetricSamples,
  send,
  textError,
} from "../http/mod.ts";

const samplesOf = (c: ApiContext): MetricSamples => present(c.var.config.samples, "the main thread has samples");

/** `writeJson` would sort the names of every sample anew, which takes too long for half an hour of them. */
const respond = (c: ApiContext, body: object): Response =>
  c.body(JSON.stringify(body, null, c.var.parameters.pretty ? 4 : 0));

/** `/metrics/samples`: all samples, those after the time `since`, or the one that was the newest at the time `at`. */
export const metricSamples: ApiHandler = async (c) => {
  const { nodeId, clock } = c.var.config;
  const samples = samplesOf(c);
  c.header("Cache-Control", "no-store");
  const selected = select(await samples.retained(), c.req.query("at"), c.req.query("since"));
  if (!selected.ok) return send(c, selected.error);
  return respond(c, {
    cdc_enabled: samples.node.hasWebhook,
    collection_interval: goDuration(samples.intervalMs),
    id: nodeId,
    start_time: goTime(samples.node.startedMs),
    time: goTime(clock.nowMs()),
    values: selected.value.map((sample) => sampleReport(samples.metrics, sample)),
  });
};

function select(
  samples: readonly MetricSample[],
  at: string | undefined,
  since: string | undefined,
): Outcome<readonly MetricSample[], ApiResponse> {
  if (at !== undefined && since !== undefined) return failed(textError(400, "at and since are mutually exclusive"));
  const time = at ?? since;
  if (time === undefined) return done(samples);
  const limitMs = parseGoTime(time);
  if (limitMs === null)
    return failed(textError(400, `${at === undefined ? "since" : "at"} must be an RFC3339 timestamp`));
  if (at === undefined) return done(samples.filter(({ timeMs }) => timeMs > limitMs));
  const newest = samples.findLast(({ timeMs }) => timeMs <= limitMs);
  return newest === undefined
    ? failed(textError(404, "no retained sample at or before the requested time"))
    : done([newest]);
}

function sampleReport(metrics: readonly MetricDefinition[], sample: MetricSample): object {
  const values: Record<string, Record<string, number | string>> = {};
  const errors: Record<string, string> = {};
  for (const [index, { namespace, name }] of metrics.entries()) {
    const value = sample.values[index] ?? null;
    if (value === null) errors[namespace] = "store not open";
    else {
      values[namespace] ??= {};
      values[namespace][name] = value;
    }
  }
  return { timestamp: goTime(sample.timeMs), values, ...(Object.keys(errors).length > 0 && { errors }) };
}

/** `/metrics/metadata`: the type, unit and meaning of each metric, by namespace and name like the values of a sample. */
export const metricMetadata: ApiHandler = (c) => {
  const namespaces: Record<string, Record<string, object>> = {};
  for (const { namespace, name, type, unit, description } of samplesOf(c).metrics) {
    namespaces[namespace] ??= {};
    namespaces[namespace][name] = { type, unit, description };
  }
  return respond(c, namespaces);
};
