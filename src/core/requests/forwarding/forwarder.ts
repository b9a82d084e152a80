import { nodeId } from "../../base/mod.ts";
import type { StopSignal } from "../../base/streams/mod.ts";
import { RetryableBody, StopSwitch } from "../../base/streams/mod.ts";
import type { CallName } from "../../peers/wire/mod.ts";
import type {
  ActionReply,
  BackupCall,
  BackupReply,
  Caller,
  ForwardCall,
  LoadCall,
  LoadFileReply,
  Refusal,
  RemoveCall,
  StepdownCall,
} from "../../service/mod.ts";
import {
  type ChangeOutcome,
  type LocalOperations,
  type NotLeader,
  refusalReply,
  stepdownFault,
  textError,
  type UploadEnd,
  unknownOutcome,
  unsoundReply,
} from "../local/mod.ts";
import { type ForwardingHost, type LeaderCall, type LeaderClient, localAttempt } from "./leader-client.ts";
import type { ReplyMapping } from "./leader-replies.ts";
import {
  backupMapping,
  type CaptureReply,
  captureMapping,
  databasesMapping,
  loadMapping,
  removeMapping,
  stepdownMapping,
} from "./leader-replies.ts";
import type { Attempt, LeaderOperation } from "./leader-retry.ts";
import { notLeader, refusedAttempt } from "./leader-retry.ts";

const nameOf = ({ database }: LoadCall) => (database === undefined ? {} : { database });

/** Runs backups, loads and changes of the cluster on the leader, which may be this node (http-api §11). */
export class Forwarder {
  readonly #client: LeaderClient;
  readonly #host: ForwardingHost;
  readonly #local: LocalOperations;

  constructor(client: LeaderClient, local: LocalOperations) {
    this.#client = client;
    this.#host = client.host;
    this.#local = local;
  }

  backup(call: BackupCall, caller: Caller): Promise<BackupReply> {
    const { format, vacuum, tables } = call;
    const args = { format, vacuum, tables, noleader: false, ...nameOf(call) };
    const there = this.#there(
      { name: "backup", args, authorization: caller.authorization },
      backupMapping,
      "remote_backups",
    );
    const here = async () => localAttempt(await this.#local.backup(call, caller));
    return this.#client.run({ here, there }, call, caller, textError);
  }

  async loadFile(call: LoadCall, file: ReadableStream<Uint8Array>, caller: Caller): Promise<LoadFileReply> {
    const body = new RetryableBody(file);
    const { authorization } = caller;
    const send = this.#there(
      { name: "load", args: nameOf(call), authorization, body: () => body.open() },
      loadMapping,
      "remote_loads",
    );
    const operation: LeaderOperation<LoadFileReply> = {
      here: async () => {
        const end = await this.#local.load(body.open(), caller, call.database);
        const isNotLeader = end.type === "refused" && end.reason === "no-leader";
        return isNotLeader && !body.isRead ? notLeader : { type: "done", value: this.#loadReply(end) };
      },
      there: async (leader, leftMs, signal) => {
        const attempt = await send(leader, leftMs, signal);
        const isOver = attempt.type === "refused" && body.isRead;
        return isOver ? { type: "done", value: textError(attempt.reason) } : attempt;
      },
    };
    const reply = await this.#client.run(operation, call, caller, textError);
    body.cancel();
    return reply;
  }

  remove(call: RemoveCall, { authorization }: Caller): Promise<ActionReply> {
    const deadlineMs = this.#host.nowMs() + call.timeoutMs;
    const there = this.#there(
      { name: "remove", args: { id: call.id }, authorization },
      removeMapping,
      "remote_remove_node",
    );
    const here = async (signal: StopSignal) =>
      this.#changeAttempt(await this.#local.remove(nodeId(call.id), { deadlineMs, signal }));
    return this.#client.run({ here, there }, call, null, textError);
  }

  async stepdown(call: StepdownCall, { authorization }: Caller): Promise<ActionReply> {
    const { cluster } = this.#host;
    const { target, wait } = call;
    // The leader knows the members best. Without a leader this node reports the faults that it can see.
    const fault = cluster.leader === null ? stepdownFault(cluster, target) : null;
    if (fault !== null) return textError(fault);
    const there = this.#there(
      { name: "stepdown", args: { target, wait }, authorization },
      stepdownMapping,
      "remote_stepdowns",
    );
    const here = async () => this.#changeAttempt(await this.#local.stepDown(call));
    return this.#client.run({ here, there }, call, null, textError);
  }

  /** Asks the leader to record row changes. `here` does it on this node. */
  keepCapturing(timeoutMs: number, here: () => Promise<CaptureReply | NotLeader>): Promise<CaptureReply | Refusal> {
    const there = this.#there({ name: "keep-capturing", args: {}, authorization: null }, captureMapping, null);
    return this.#client.run(
      { here: async () => localAttempt(await here()), there },
      { timeoutMs },
      null,
      (message) => message,
    );
  }

  /** Asks the leader to allow named databases. `here` does it on this node. A text is the reason why it can't. */
  useDatabases(timeoutMs: number, here: () => Promise<string | null | NotLeader>): Promise<string | null | Refusal> {
    const there = this.#there({ name: "use-databases", args: {}, authorization: null }, databasesMapping, null);
    const operation = { here: async () => localAttempt(await here()), there };
    return this.#client.run<string | null>(operation, { timeoutMs }, null, (message) => message);
  }

  /** Returns the URL of the leader's API for a request with `redirect`, as the leader reports it (http-api §11.2). */
  async leaderUrl({ timeoutMs }: ForwardCall): Promise<Extract<Refusal, { type: "redirect" }>> {
    const operation: LeaderOperation<string> = {
      here: async () => ({ type: "done", value: this.#host.apiUrl }),
      there: async (leader, leftMs) => {
        const result = await this.#host.network.call(leader.address, "node-meta", {}, { timeoutMs: leftMs });
        if (result.type === "answered") return { type: "done", value: result.value.apiUrl };
        return refusedAttempt("no answer");
      },
    };
    const outcome = await this.#client.retry.run(operation, { timeoutMs, signal: new StopSwitch() });
    return { type: "redirect", leaderUrl: outcome.type === "done" ? outcome.value : null };
  }

  /** Returns the function that makes a call at the leader. `counter` counts each attempt of a transfer, and the first of a change. */
  #there<T, N extends CallName>(
    call: LeaderCall<N>,
    mapping: ReplyMapping<T, N>,
    counter: keyof ForwardingHost["metrics"]["proxy"] | null,
  ): LeaderOperation<T>["there"] {
    let attempts = 0;
    const isTransfer = call.name === "backup" || call.name === "load";
    return (leader, leftMs, signal) => {
      if (counter !== null && (attempts++ === 0 || isTransfer)) this.#host.metrics.proxy[counter]++;
      return this.#client.call(leader, call, mapping, leftMs, signal);
    };
  }

  #changeAttempt(outcome: ChangeOutcome): Attempt<ActionReply> {
    if (outcome.type === "not-leader") return notLeader;
    if (outcome.type === "done") return { type: "done", value: { type: "done", servedBy: this.#host.servedBy } };
    return {
      type: "done",
      value: textError(outcome.type === "refused" ? outcome.reason : unknownOutcome(outcome.reason)),
    };
  }

  #loadReply(end: UploadEnd): LoadFileReply {
    switch (end.type) {
      case "installed":
        return { type: "done", servedBy: this.#host.servedBy, warning: end.warning };
      case "text":
        return end;
      case "unsound":
        return unsoundReply(end.reason);
      case "refused":
        return end.reason === "no-leader" ? { type: "no-leader" } : refusalReply(end.reason);
      case "failed":
        return textError(`error swapping databases: ${end.reason}`);
    }
  }
}
