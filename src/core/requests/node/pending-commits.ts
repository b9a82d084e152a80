import { assert, IdMap, present, type RequestId } from "../../base/mod.ts";
import type { NodeEffect } from "../../consensus/node/mod.ts";
import { type PackedResults, packRequests, unpackResults, type WorkRequest } from "../../storage/work/mod.ts";
import { EventTask, StatementTask, UploadTask, type WriterShares } from "../local/mod.ts";
import type { RequestsHost } from "./host-interface.ts";
import type { RequestTable } from "./request-table.ts";

/** A write in the log, with its requests and their results. */
interface Logged {
  readonly requests: readonly RequestId[];
  results: PackedResults | null;
}

type Of<Type extends NodeEffect["type"]> = Extract<NodeEffect, { type: Type }>;

/** Hands writes to the engine, and holds their results until the node reports the commit. */
export class PendingCommits {
  readonly #tasks: Pick<RequestTable, "get">;
  readonly #threads: RequestsHost["threads"];
  readonly #shares: WriterShares;
  readonly #logged = new IdMap<number, Logged>();

  constructor(tasks: Pick<RequestTable, "get">, threads: RequestsHost["threads"], shares: WriterShares) {
    this.#shares = shares;
    this.#tasks = tasks;
    this.#threads = threads;
  }

  runGroup({ type, jobId, term, requests: ids }: Of<"run-group">): void {
    const tasks = ids.map((id) => {
      const task = this.#tasks.get(id);
      assert(task instanceof StatementTask, "a group is made of statement requests");
      return task;
    });
    const group = { requests: ids, tasks, results: null };
    this.#logged.add(jobId, group);
    for (const task of tasks) task.write.grouped(group);
    const post = (): void => {
      for (const task of tasks) task.write.posted();
      const { packed, transfer } = packRequests(requestsOf(tasks));
      this.#threads.toEngine({ type, jobId, term, requests: packed }, transfer);
    };
    const { inline } = this.#threads;
    const direct = tasks.flatMap((task) => task.direct ?? []);
    const isTaken =
      direct.length === tasks.length
        ? inline?.runDirect(jobId, term, direct, post)
        : inline?.run(jobId, term, requestsOf(tasks));
    if (isTaken !== true) post();
  }

  install({ type, jobId, term, request }: Of<"install">): void {
    const task = this.#tasks.get(request);
    const held = present(task instanceof UploadTask ? task.held : null, "an image that was checked");
    const { image, hasDatabases, isContinuation = false } = held;
    this.#logged.add(jobId, { requests: [request], results: null });
    this.#threads.toEngine({ type, jobId, term, image, hasDatabases, isContinuation });
  }

  changeSettings({ type, jobId, term, request }: Of<"append-settings">): void {
    const task = this.#tasks.get(request);
    const change = present(task instanceof EventTask ? task.change : null, "a request for other settings");
    this.#logged.add(jobId, { requests: [request], results: null });
    this.#threads.toEngine({ type, jobId, term, change });
  }

  /** Stores the results of a group that is in the log but perhaps not yet committed. */
  executed(jobId: number, results: PackedResults): void {
    const logged = this.#logged.get(jobId);
    if (logged !== undefined) logged.results = results;
    for (const { id, body } of results.returned ?? []) {
      const task = this.#tasks.get(id);
      if (task instanceof StatementTask) task.payload.returned(body);
    }
    if (results.uses === undefined) return;
    this.#shares.used(results.uses);
    for (const id of logged?.requests ?? []) {
      const task = this.#tasks.get(id);
      if (task instanceof StatementTask) task.write.executed();
    }
  }

  /** Forgets a write that never entered the log or was truncated. */
  refused(jobId: number): void {
    this.#logged.delete(jobId);
  }

  release({ jobId }: Of<"release">): void {
    const { requests, results } = present(this.#logged.get(jobId), "what is released was sent");
    this.#logged.delete(jobId);
    const executed = present(results, "what is released was executed");
    if (executed.effects !== undefined)
      requests.forEach((id, at) => {
        const task = this.#tasks.get(id);
        if (task instanceof StatementTask)
          task.wrote(present(executed.effects?.[at], "each direct write has an effect"));
      });
    else if (executed.heads.length === 0) for (const id of requests) this.#tasks.get(id)?.installed();
    else for (const result of unpackResults(executed)) this.#tasks.get(result.id)?.result(result);
  }

  lose({ jobId, reason }: Of<"lose">): void {
    const logged = this.#logged.get(jobId);
    this.#logged.delete(jobId);
    for (const id of logged?.requests ?? []) this.#tasks.get(id)?.outcomeUnknown(reason);
  }
}

const requestsOf = (tasks: readonly StatementTask[]): readonly WorkRequest[] =>
  tasks.map(({ request, cancelToken }) =>
    request.cancelToken === cancelToken ? request : { ...request, cancelToken },
  );
