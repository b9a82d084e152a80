import { assert, type LogIndex, present, type Term } from "../../base/mod.ts";
import type { Configuration, Epoch, Message, Snapshot } from "../raft/mod.ts";

/** A log operation queued on the engine. `epoch` is the log's epoch when the job runs; reports from older epochs are stale. */
export type EngineJob =
  /** Appends this node's own entries. `writeJobId` identifies the in-flight write, or is 0 if no request waits for it. */
  | {
      readonly type: "own";
      readonly jobId: number | null;
      readonly writeJobId: number;
      readonly epoch: Epoch;
      readonly term: Term;
      readonly configuration: Configuration | null;
    }
  | {
      readonly type: "store";
      readonly jobId: number;
      readonly epoch: Epoch;
      readonly lastIndex: LogIndex;
      readonly thenSend: readonly Message[];
    }
  | { readonly type: "truncate"; readonly jobId: number; readonly epoch: Epoch }
  | {
      readonly type: "restore";
      readonly jobId: number;
      readonly epoch: Epoch;
      readonly snapshot: Snapshot;
      readonly thenSend: readonly Message[];
    };

/** FIFO queue of the jobs that the engine has not yet reported as done. */
export class EngineJobs {
  readonly #jobs: EngineJob[] = [];
  #lastJobId = 0;

  get length(): number {
    return this.#jobs.length;
  }

  newJobId(): number {
    return ++this.#lastJobId;
  }

  add(job: EngineJob): void {
    this.#jobs.push(job);
  }

  /** Returns the oldest job. The engine reports in order, so this throws if type or job ID differ. */
  oldest<Type extends EngineJob["type"]>(type: Type, jobId: number | null): Extract<EngineJob, { type: Type }> {
    const job = present(this.#jobs[0], "the engine reports only what it was given");
    assert(
      job.type === type && job.jobId === jobId,
      () => `the engine reports ${type} ${jobId}, but is at ${job.type} ${job.jobId}`,
    );
    return job as Extract<EngineJob, { type: Type }>;
  }

  /** Removes and returns the current job. */
  take<Type extends EngineJob["type"]>(type: Type, jobId: number | null): Extract<EngineJob, { type: Type }> {
    const job = this.oldest(type, jobId);
    this.#jobs.shift();
    return job;
  }
}
