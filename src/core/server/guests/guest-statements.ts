import { hashOfSecret } from "../../auth/mod.ts";
import { done, failed, type Outcome } from "../../base/mod.ts";
import type { CallArguments } from "../../peers/wire/mod.ts";
import { liftedTimeoutMs } from "../../sql/results/mod.ts";

type Statements = CallArguments["statements"];

export const onlyAtHub = "a guest can't do this: send the request to the hub";

/** The leader trusts a member to have checked what it forwards. This does the same for what a guest sends. */
export function checkStatements(args: Statements, secret: string): Outcome<Statements> {
  const { endpoint, requestOptions, write } = args;
  if (endpoint === "catalog" || endpoint === "load") return failed(onlyAtHub);
  const { options } = requestOptions;
  // Like `lift_timeout` from a client that is no administrator, a lifted limit has no effect.
  const dbTimeoutMs = options.dbTimeoutMs >= liftedTimeoutMs ? 0 : Math.max(0, options.dbTimeoutMs);
  return done({
    ...args,
    requestOptions: { ...requestOptions, options: { ...options, dbTimeoutMs } },
    write: write && { ...write, id: forwardIdOf(write.id, secret) },
    isExtensible: false,
  });
}

/** A guest sees other nodes' forward IDs in the log. If it could use the next one, that node's write would be taken for a retry, and lost. */
const forwardIdOf = (id: bigint, secret: string): bigint =>
  BigInt(`0x${hashOfSecret(`${secret} ${id}`).slice(0, 16)}`) || 1n;
