/**
 * The leader trusts a member's HTTP layer to have checked what it forwards. A guest's HTTP layer may be in a thief's hands, so its statements
 * are rebuilt here into a request that a client with the same token could have caused. The leader checks permissions and table rules itself.
 */
import { hashOfSecret } from "../../auth/mod.ts";
import { decodeContinuation, done, failed, type Outcome } from "../../base/mod.ts";
import type { CallArguments } from "../../peers/wire/mod.ts";
import { oneDatabaseRefusals } from "../../service/mod.ts";
import { splitBatch, tokenOf } from "../../sql/request/mod.ts";
import {
  type DatabaseChoice,
  type IdempotencyKey,
  idempotencyKeyOf,
  isAutomatic,
  liftedTimeoutMs,
  type StatementOptions,
  withKey,
  withTarget,
  withTimeout,
} from "../../sql/results/mod.ts";
import type { Guest, GuestDatabase } from "./guest.ts";

type Statements = CallArguments["statements"];

export const onlyAtHub = "a guest can't do this: send the request to the hub";
/** The longest delay of a timer, which is 24 days. */
const timeoutMsMax = 2 ** 31 - 1;
/** A write may take only four bytes in a batch, but takes hundreds in the writer. */
const batchWritesMax = 65_536;

const bounded = (timeoutMs: number): number => Math.min(Math.max(0, timeoutMs), timeoutMsMax);

export function checkStatements(
  args: Statements,
  body: Uint8Array<ArrayBuffer>,
  { token, database }: Pick<Guest, "token" | "database">,
): Outcome<Statements> {
  if (database !== null && args.requestOptions.options.target.database !== undefined)
    return failed(oneDatabaseRefusals.namedDatabase);
  const fault = faultOf(args, body);
  if (fault !== null) return failed(fault);
  const { kind, write } = args;
  const requestOptions = {
    ...args.requestOptions,
    timeoutMs: bounded(args.requestOptions.timeoutMs),
    options: withTarget(ownOptions(args.requestOptions.options, token), confinementTo(database)),
    // A leader ignores these two, except for the values that encode other options on the wire.
    freshnessMs: 0,
    linearizableTimeoutMs: 0,
  };
  return done({ kind, requestOptions, write: write && { ...write, id: forwardIdOf(write.id, database) } });
}

function faultOf({ kind, requestOptions, write }: Statements, body: Uint8Array<ArrayBuffer>): string | null {
  if (kind.type === "catalog" || kind.isLoad) return onlyAtHub;
  const hasKey = requestOptions.options.once.idempotencyKey !== undefined;
  // The writer would log a receipt that `AutomaticKeys` has not judged.
  if (hasKey && write !== null) return "expected an idempotency key or a forward ID, found both";
  if (write !== null && (kind.isReadOnly || kind.isContinuation))
    return "only a write outside of a transaction can have a forward ID";
  if (kind.isContinuation && tokenOf(decodeContinuation(body)?.baton ?? "") === null)
    return "expected the baton of a transaction";
  if (kind.isBatch && splitBatch(body, batchWritesMax) === null)
    return `expected a batch of at most ${batchWritesMax} queued writes`;
  return null;
}

const confinementTo = (database: GuestDatabase | null): DatabaseChoice =>
  database === null ? {} : { database: database.name, identity: database.identity, isConfined: true };

function ownOptions(sent: StatementOptions, token: string): StatementOptions {
  const { dbTimeoutMs } = sent.limits;
  const { idempotencyKey } = sent.once;
  // Like `lift_timeout` from a client that is no administrator, a lifted limit has no effect.
  const options = withTimeout(sent, dbTimeoutMs >= liftedTimeoutMs ? 0 : bounded(dbTimeoutMs));
  return withKey({ options }, idempotencyKey && keyOf(idempotencyKey, token)).options;
}

/** Makes a key belong to the token, whichever user the guest names. As over HTTP, automatic keys belong to nobody. */
function keyOf(sent: IdempotencyKey, token: string): IdempotencyKey {
  return isAutomatic(sent) ? sent : { ...sent, ...idempotencyKeyOf(token, sent.key.replace(/^0:/, ""), sent.seq) };
}

/**
 * A guest sees other nodes' forward IDs in the log. If it could use one of them, one of the two writes would be taken for a retry
 * of the other, and lost. The hash leaves the token out, because that may be replaced between two attempts.
 * It includes a bound guest's database, so that no ID gets the stored reply to another tenant's write.
 */
function forwardIdOf(id: bigint, database: GuestDatabase | null): bigint {
  const text = database === null ? `${id}` : `${id} ${database.identity}`;
  return BigInt(`0x${hashOfSecret(text).slice(0, 16)}`) || 1n;
}
