import { assert, isBytes, joinBytes, present, requestId } from "../../base/mod.ts";
import { kindOfCode } from "../../sql/kinds/mod.ts";
import { plainOptions, type StatementOptions } from "../../sql/results/mod.ts";
import { arraysOf } from "./page-changes.ts";
import { type StatementRequest, urgencies, type WorkRequest } from "./statement-messages.ts";

/**
 * Many requests as one message: a few numbers for each, and one buffer with all small bodies. Cloning an object for
 * each request would cost the main thread several times as much.
 */
export interface PackedRequests<Request extends WorkRequest = StatementRequest> {
  /** `headLength` numbers for each request. */
  readonly heads: Float64Array<ArrayBuffer>;
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** Changed pages, and bodies too long to be copied. */
  readonly longBodies: readonly Request["body"][];
  /** The distinct options objects. Requests with the same query string share one. */
  readonly options: readonly PackedOptions[];
  /** The forward ID of each request, or 0. Null if no request has one. */
  readonly forwardIds: BigUint64Array<ArrayBuffer> | null;
}

/**
 * Request ID, code of the kind, index of the options, slot and key of the cancel token, index of a long body or -1,
 * start, end, urgency.
 */
const headLength = 9;
/** For longer bodies, transferring a buffer costs less than copying it. */
export const longBodyBytes = 64 * 1024;

const isShort = (body: WorkRequest["body"]): body is Uint8Array<ArrayBuffer> =>
  isBytes(body) && body.length < longBodyBytes;

type OrPlain<Name extends keyof StatementOptions> = StatementOptions[Name] | null;

/** Null stands for the group of `plainOptions`. Cloning all groups would add about 2 µs to a message on Bun, and 10 µs on Node. */
type PackedOptions = readonly [
  boolean,
  OrPlain<"output">,
  OrPlain<"target">,
  OrPlain<"limits">,
  OrPlain<"once">,
  OrPlain<"local">,
];

const packOptions = ({ transaction, output, target, limits, once, local }: StatementOptions): PackedOptions => [
  transaction,
  output === plainOptions.output ? null : output,
  target === plainOptions.target ? null : target,
  limits === plainOptions.limits ? null : limits,
  once === plainOptions.once ? null : once,
  local === plainOptions.local ? null : local,
];

const unpackOptions = ([transaction, output, target, limits, once, local]: PackedOptions): StatementOptions => ({
  transaction,
  output: output ?? plainOptions.output,
  target: target ?? plainOptions.target,
  limits: limits ?? plainOptions.limits,
  once: once ?? plainOptions.once,
  local: local ?? plainOptions.local,
});

/** Packs requests. The buffers in `transfer` must be transferred with the message and can't be used afterwards. */
export function packRequests<Request extends WorkRequest>(
  requests: readonly Request[],
): {
  readonly packed: PackedRequests<Request>;
  readonly transfer: readonly ArrayBuffer[];
} {
  const heads = new Float64Array(requests.length * headLength);
  const longBodies: Request["body"][] = [];
  const options: StatementOptions[] = [];
  const forwardIds = requests.some(({ forwardId }) => forwardId !== null) ? new BigUint64Array(requests.length) : null;
  const bytes = joinBytes(requests.map(({ body }) => body).filter(isShort));
  let head = 0;
  let end = 0;
  for (const request of requests) {
    const { body, cancelToken } = request;
    let place = options.indexOf(request.options);
    if (place < 0) place = options.push(request.options) - 1;
    heads[head] = request.id;
    heads[head + 1] = request.kind.code;
    heads[head + 2] = place;
    heads[head + 3] = cancelToken.slot;
    heads[head + 4] = cancelToken.key;
    if (forwardIds !== null && request.forwardId !== null) forwardIds[head / headLength] = request.forwardId;
    heads[head + 5] = isShort(body) ? -1 : longBodies.push(body) - 1;
    heads[head + 6] = end;
    if (isShort(body)) end += body.length;
    heads[head + 7] = end;
    heads[head + 8] = urgencies.indexOf(request.urgency);
    head += headLength;
  }
  const arrays = longBodies.flatMap((body) => (isBytes(body) ? body : arraysOf(body)));
  const transfer = arrays.flatMap(({ byteLength, buffer }) =>
    byteLength < longBodyBytes ? [] : (buffer as ArrayBuffer),
  );
  return { packed: { heads, bytes, longBodies, options: options.map(packOptions), forwardIds }, transfer };
}

/** Returns the requests. Small bodies are views of the packed buffer. */
export function unpackRequests<Request extends WorkRequest>(packed: PackedRequests<Request>): readonly Request[] {
  const { heads, bytes, longBodies, forwardIds } = packed;
  const options = packed.options.map(unpackOptions);
  assert(heads.length % headLength === 0, "packed requests have whole heads");
  const requests: Request[] = [];
  for (let head = 0; head < heads.length; head += headLength) {
    const number = (offset: number): number => heads[head + offset] ?? -1;
    const long = number(5);
    requests.push({
      id: requestId(number(0)),
      kind: kindOfCode(number(1)),
      body: long < 0 ? bytes.subarray(number(6), number(7)) : present(longBodies[long], "a long body came along"),
      options: present(options[number(2)], "a packed request has options"),
      cancelToken: { slot: number(3), key: number(4) },
      forwardId: forwardIds?.[requests.length] || null,
      urgency: urgencies[number(8)],
    } as Request);
  }
  return requests;
}
