import { copiedBytesMax, joinBytes, present, type RequestId, requestId } from "../../base/mod.ts";
import type { DirectEffect } from "../../sql/executor/mod.ts";
import { RunCounter, type RunCounts } from "./run-counts.ts";
import type { StatementRequest, ThreadResult } from "./statement-messages.ts";

/** The results of many requests as one message. Cloning an object for each would cost the main thread several times as much. */
export interface PackedResults {
  /** For each result: request ID, kind, start and end in `bytes` (or index in `others`), number of statements. */
  readonly heads: Float64Array<ArrayBuffer>;
  /** All bodies, concatenated, in a buffer of their own. */
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** The rare results that have failed, are replayed or have no body, in order. */
  readonly others: readonly ThreadResult[];
  /** Counters of the thread since its last message. */
  readonly counts: RunCounts;
  /** The results of a group of direct writes, in order. Such a group has no others. */
  readonly effects?: readonly DirectEffect[] | undefined;
  /** Absent unless a group of writes has run in named databases. */
  readonly uses?: readonly WriterUse[];
  /** Large request bodies that are transferred back to the main thread, in case a request has to be retried. */
  readonly returned?: readonly Pick<StatementRequest, "id" | "body">[];
}

/** The writer time that one named database has used in one group. */
export interface WriterUse {
  readonly name: string;
  ms: number;
  requests: number;
  readonly share: number | undefined;
}

const kinds = { json: 0, stream: 1, other: 2 } as const;
const headLength = 5;

/** Whether a body owns its buffer, so that it can be transferred. A large one may have spare capacity (`ByteOutput.take`). */
const isOwn = ({ buffer, byteOffset, length }: Uint8Array): boolean =>
  length === buffer.byteLength || (byteOffset === 0 && length > 1024 * 1024);

/** Collects results. `take` returns them and resets the packer. */
export class ResultPacker {
  readonly counter = new RunCounter();
  #heads: number[] = [];
  #bodies: Uint8Array<ArrayBuffer>[] = [];
  #others: ThreadResult[] = [];
  #byteLength = 0;

  get isEmpty(): boolean {
    return this.#heads.length === 0;
  }

  /** Adds a result. `statements`: number of the request's statements, used if the result lacks it. */
  add(id: RequestId, result: ThreadResult, statements = 0): void {
    if (result.type !== "stream" && (result.type !== "json" || result.isReplayed === true || result.failure !== null)) {
      this.#heads.push(
        id,
        kinds.other,
        this.#others.push(result.type === "json" && result.failure ? { statements, ...result } : result) - 1,
        0,
        0,
      );
      return;
    }
    const { body } = result;
    const kind = kinds[result.type];
    this.#heads.push(id, kind, this.#byteLength, this.#byteLength + body.length, result.statements ?? statements);
    this.#bodies.push(body);
    this.#byteLength += body.length;
  }

  take(effects?: readonly DirectEffect[]): PackedResults {
    const [first] = this.#bodies;
    // A single long body is passed on without a copy.
    const bytes =
      this.#bodies.length === 1 && first !== undefined && first.length > copiedBytesMax && isOwn(first)
        ? first
        : joinBytes(this.#bodies);
    const heads = new Float64Array(this.#heads);
    const packed = { heads, bytes, others: this.#others, counts: this.counter.take(), effects };
    this.#heads = [];
    this.#bodies = [];
    this.#others = [];
    this.#byteLength = 0;
    return packed;
  }
}

/** Returns the number of results. */
export const resultsIn = ({ heads }: PackedResults): number => heads.length / headLength;

/** Returns the buffers of these results. */
export const buffersOf = (results: PackedResults): readonly ArrayBuffer[] => [
  results.heads.buffer,
  results.bytes.buffer,
  ...rareBuffersOf(results),
];

/** Returns the transfer list for a message with these results. Short bodies are cloned instead. */
export const transferListOf = (results: PackedResults): readonly ArrayBuffer[] =>
  results.bytes.length > copiedBytesMax ? buffersOf(results) : rareBuffersOf(results);

const rareBuffersOf = ({ others, returned = [] }: PackedResults): readonly ArrayBuffer[] => [
  ...others.flatMap((other) => (other.type === "watched" ? other.results.map(({ entry }) => entry.buffer) : [])),
  ...returned.map(({ body }) => body.buffer),
];

/** A result with the ID of its request. */
export type UnpackedResult = ThreadResult & { readonly id: RequestId };

/** Returns the results. Bodies are views of the packed buffer. */
export function unpackResults({ heads, bytes, others }: PackedResults): readonly UnpackedResult[] {
  const results: UnpackedResult[] = [];
  for (let at = 0; at < heads.length; at += headLength) {
    const id = requestId(heads[at] ?? -1);
    const kind = heads[at + 1];
    const body = heads.length === headLength ? bytes : bytes.subarray(heads[at + 2], heads[at + 3]);
    const statements = heads[at + 4] ?? 0;
    if (kind === kinds.other)
      results.push({ ...present(others[heads[at + 2] ?? -1], "a packed result came along"), id });
    else if (kind === kinds.stream) results.push({ type: "stream", id, body, statements });
    else results.push({ type: "json", id, body, failure: null, statements });
  }
  return results;
}

/** The results of a group without requests. */
export const noResults: PackedResults = new ResultPacker().take();
