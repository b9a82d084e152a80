/**
 * Serves `/activity` and `/statements` for the whole cluster. Each node knows only its own work, so the node that gets the request asks
 * the members directly, which needs no leader. It passes the client's credentials on, and each member checks them itself. A member that
 * doesn't answer is named in the response, so that it is never mistaken for an idle one.
 *
 * The timeouts measure silence, so a member behind a slow link takes as long as its answer needs. Before its first reply, such a member
 * can't be told from an absent one. An absent member therefore gets the full wait once, and a short one until it replies again.
 */
import { isBytes, protocolTexts, unreachable } from "../../base/mod.ts";
import { beginsAsGzip } from "../../base/streams/mod.ts";
import {
  type CallBody,
  type CallResult,
  type IncomingCall,
  isShort,
  jsonBody,
  type OutgoingReply,
  readJsonBody,
} from "../../peers/transport/mod.ts";
import type { NodeAddress, WorkloadQuestion } from "../../peers/wire/mod.ts";
import { delay, type RuntimePorts } from "../../ports/mod.ts";
import type { NodeRequests } from "../../requests/node/mod.ts";
import {
  type Caller,
  type EndOutcome,
  type LocalActivity,
  mergeActivity,
  type NodeActivity,
  nodeOfActivity,
  type WorkloadCall,
  type WorkloadReply,
} from "../../service/mod.ts";
import { refusal, textReply, unavailable, unknownOutcome } from "../../sql/results/mod.ts";
import {
  mergeStatements,
  reportedWithinMs,
  type StatementFilter,
  type StatementRow,
} from "../../sql/statistics/mod.ts";

/** A member that is silent for this long counts as unreachable. A new connection takes four round trips, of 600 ms each by satellite. */
const silenceMsMax = 3_000;
/** The same for a member that didn't reply to the previous question. */
const absentMsMax = 900;
/** Longer than `LocalActivity.end` takes. */
const endMsMax = 4_000;
/** More than a full table of the longest statements takes. */
const answerBytesMax = 64 * 1024 * 1024;

const auditOutcomes = { ended: "ok", "not-found": "refused", conflict: "refused", unknown: "error" } as const;

/** The answer to each question. It travels as JSON, so later releases may add fields, but must not rename any. */
interface Answers {
  readonly activity: NodeActivity;
  readonly end: EndOutcome;
  readonly statements: { readonly rows: readonly StatementRow[] };
  readonly reset: object;
}

interface Silence {
  readonly status: "unreachable";
  readonly error: string;
  /** True if the member may have acted on the question. */
  readonly mayHaveArrived?: boolean;
}

type Asked<Answer> = { readonly id: string } & ({ readonly status: "ok"; readonly answer: Answer } | Silence);

type WorkloadNode = Pick<NodeRequests, "cluster" | "network" | "statementTable">;
type WorkloadPorts = Pick<RuntimePorts, "compression" | "timers">;

export class ClusterWorkload {
  readonly #host: WorkloadNode;
  readonly #activity: LocalActivity;
  readonly #ports: WorkloadPorts;
  /** The IDs of the members that didn't reply to their latest question. */
  readonly #absent = new Set<string>();

  constructor(host: WorkloadNode, activity: LocalActivity, ports: WorkloadPorts) {
    this.#ports = ports;
    this.#host = host;
    this.#activity = activity;
  }

  async serve(call: WorkloadCall, caller: Caller): Promise<WorkloadReply> {
    switch (call.type) {
      case "activity":
        return this.#listActivity(call.db, caller);
      case "end":
        return this.#end(call.id, caller);
      case "statements":
        return this.#listStatements(call.filter, caller);
      case "reset":
        return { type: "done", value: { nodes: (await this.#askAll(call, caller)).map(nodeReport) } };
      default:
        return unreachable(call);
    }
  }

  /** Serves the call `workload` of another member. `outcome` is for the audit log. */
  async answer(
    call: IncomingCall<"workload">,
    caller: Caller,
  ): Promise<OutgoingReply<"workload"> & { readonly outcome?: string }> {
    const { to, question } = call.args;
    const { id } = this.#host.cluster;
    if (to !== id) return { type: "failed", error: { type: "refused", message: `node ${id} has taken its address` } };
    call.extend(silenceMsMax);
    const answer = await this.#answerHere(question, caller);
    const json = jsonBody(answer);
    const body = isShort(json) ? json : ((await this.#ports.compression.compress(json)) ?? json);
    return {
      type: "answered",
      value: {},
      body,
      isOwned: true,
      outcome: "type" in answer ? auditOutcomes[answer.type] : "ok",
    };
  }

  async #listActivity(db: string | null, caller: Caller): Promise<WorkloadReply> {
    const members = await this.#askAll({ type: "activity" }, caller);
    const activity = mergeActivity(members.flatMap(rowsOf)).filter((row) => db === null || row.db === db);
    const nodes = members.map((member) => {
      if (member.status !== "ok") return nodeReport(member);
      const { writerStalledMs, omitted } = member.answer;
      return {
        ...nodeReport(member),
        ...(writerStalledMs !== null && { writer_stalled_ms: Math.round(writerStalledMs) }),
        ...(omitted > 0 && { omitted }),
      };
    });
    return { type: "done", value: { activity, nodes } };
  }

  async #listStatements(filter: StatementFilter, caller: Caller): Promise<WorkloadReply> {
    const question = { type: "statements", db: filter.db ?? null, byDatabase: filter.byDatabase } as const;
    const members = await this.#askAll(question, caller);
    const statements = mergeStatements(members.flatMap(rowsOf), filter).map(statementReport);
    return { type: "done", value: { statements, nodes: members.map(nodeReport) } };
  }

  async #end(id: string, caller: Caller): Promise<WorkloadReply> {
    const owner = nodeOfActivity(id);
    const member = this.#members.find((known) => known.id === owner);
    if (member === undefined) return endReply(id, { type: "not-found" });
    const asked = await this.#ask(member, { type: "end", id }, caller);
    if (asked.status === "ok") return endReply(id, asked.answer);
    const reason = `node ${member.id} is unreachable: ${asked.error}`;
    if (asked.mayHaveArrived) return endReply(id, { type: "unknown", reason });
    return unavailable(`${reason}; nothing was ended, and it is unknown whether the request still runs`);
  }

  /** Implements `EndRemotely`. */
  async #endCorrelated(address: string, correlationId: string, caller: Caller): Promise<EndOutcome | null> {
    const member = this.#others.find((other) => other.address === address);
    if (member === undefined) return null;
    const asked = await this.#ask(member, { type: "end", id: correlationId }, caller);
    if (asked.status === "ok") return asked.answer;
    return { type: "unknown", reason: `node ${member.id}, which takes part in it, is unreachable: ${asked.error}` };
  }

  /** A guest may not ask its hub's members. */
  get #others(): readonly NodeAddress[] {
    const { isGuest, others } = this.#host.cluster;
    return isGuest ? [] : others;
  }

  /** In the order of their IDs. This node is among them even before it has joined, and needs no address. */
  get #members(): readonly NodeAddress[] {
    const { id } = this.#host.cluster;
    return [{ id, address: "" }, ...this.#others].sort((left, right) => (left.id < right.id ? -1 : 1));
  }

  #askAll<Q extends WorkloadQuestion>(question: Q, caller: Caller): Promise<Asked<Answers[Q["type"]]>[]> {
    return Promise.all(this.#members.map((member) => this.#ask(member, question, caller)));
  }

  async #ask<Q extends WorkloadQuestion>(
    { id, address }: NodeAddress,
    question: Q,
    caller: Caller,
  ): Promise<Asked<Answers[Q["type"]]>> {
    const { cluster, network } = this.#host;
    if (id === cluster.id)
      return { id, status: "ok", answer: (await this.#answerHere(question, caller)) as Answers[Q["type"]] };
    const askMsMax = this.#absent.has(id) ? absentMsMax : silenceMsMax;
    const timeoutMs = question.type === "end" ? endMsMax : askMsMax;
    const result = await network.call(
      address,
      "workload",
      { to: id, question },
      { timeoutMs, isTransfer: true, authorization: caller.authorization },
    );
    if (result.type === "unsent" || result.type === "unanswered") this.#absent.add(id);
    else this.#absent.delete(id);
    if (result.type !== "answered") return { id, ...silenceOf(result) };
    try {
      return {
        id,
        status: "ok",
        answer: await readJsonBody<Answers[Q["type"]]>(await this.#decompressed(result.body)),
      };
    } catch {
      return { id, status: "unreachable", error: "its reply is not valid JSON", mayHaveArrived: true };
    }
  }

  async #decompressed(body: CallBody | null): Promise<CallBody | null> {
    const isCompressed = isBytes(body) && beginsAsGzip(body);
    return isCompressed ? this.#ports.compression.decompress(body, answerBytesMax) : body;
  }

  async #answerHere(question: WorkloadQuestion, caller: Caller): Promise<Answers[keyof Answers]> {
    const statements = this.#host.statementTable;
    // The threads still hold their latest runs, and a busy one could not be asked for them.
    if (question.type === "statements" || question.type === "reset") await delay(this.#ports.timers, reportedWithinMs);
    switch (question.type) {
      case "activity":
        return this.#activity.list();
      case "end":
        return this.#activity.end(question.id, (address, correlationId) =>
          this.#endCorrelated(address, correlationId, caller),
        );
      case "statements": {
        // Every row is sent, because a statement that is cheap here may be among the most expensive of the cluster.
        const limit = Number.POSITIVE_INFINITY;
        const { db, byDatabase } = question;
        return { rows: statements.rows({ db: db ?? undefined, byDatabase, sort: "total_ms", limit }) };
      }
      case "reset":
        statements.reset();
        return {};
      default:
        return unreachable(question);
    }
  }
}

export function silenceOf(result: Exclude<CallResult<"workload" | "guests">, { type: "answered" }>): Silence {
  if (result.type !== "failed")
    return { status: "unreachable", error: result.reason, mayHaveArrived: result.type === "unanswered" };
  const { error } = result;
  if (error.type === "unauthorized") return { status: "unreachable", error: "it does not accept these credentials" };
  return { status: "unreachable", error: error.type === "refused" ? error.message : "it is starting or stopping" };
}

function endReply(id: string, outcome: EndOutcome): WorkloadReply {
  switch (outcome.type) {
    case "ended":
      return { type: "done", value: { id } };
    case "not-found":
      return refusal("NO_SUCH_ACTIVITY", "no such activity: it has finished, or the ID is not one from GET /activity");
    case "conflict":
      return refusal("CONFLICT", outcome.reason);
    case "unknown":
      return textReply(unknownOutcome(outcome.reason.replace(protocolTexts.unknownEnding, "")), 503);
  }
}

const rowsOf = <Row>(member: Asked<{ readonly rows: readonly Row[] }>): readonly Row[] =>
  member.status === "ok" ? member.answer.rows : [];

const nodeReport = (member: Asked<unknown>): object => ({
  id: member.id,
  status: member.status,
  ...(member.status !== "ok" && { error: member.error }),
});

const statementReport = (row: StatementRow): object => ({
  sql: row.sql,
  db: row.db,
  calls: row.calls,
  total_ms: Number(row.totalMs.toFixed(3)),
  max_ms: Number(row.maxMs.toFixed(3)),
  rows_returned: row.rowsReturned,
  rows_scanned: row.rowsScanned,
  vm_steps: row.vmSteps,
  auto_indexes: row.autoIndexes,
  first_seen: new Date(row.firstSeenMs).toISOString(),
  estimated: row.isEstimated,
});
