/** Returns the node to try after `failed`, in round-robin order. The first one follows a node that is no longer listed. */
export const nextNode = <Node>(nodes: readonly Node[], failed: Node): Node =>
  nodes[(nodes.indexOf(failed) + 1) % nodes.length] ?? failed;

/** How long a call is retried after its first failure. An election or a restart takes far less. */
export const retryMs = 10_000;

/** Returns the delay before a retry. It doubles with each round of failures, counted from 0. */
export const backoffMs = (rounds: number): number => Math.min(1_000, 50 * 2 ** rounds);

/** Directs a path or URL to a named database. The name comes first, because the first value of a parameter wins. */
export const withDatabase = (address: string, name: string | null): string =>
  name === null
    ? address
    : address.replace(/\?|(?=#)|$/, (mark) => `?db=${encodeURIComponent(name)}${mark === "" ? "" : "&"}`);

/** Returns whether a PRAGMA needs no idempotency key. `optimize` may write statistics, but repeating that does no harm. */
export const isHarmlessPragma = ({ name, argument }: { readonly name: string; readonly argument: unknown }): boolean =>
  name !== "incremental_vacuum" && (argument === null || (name !== "user_version" && name !== "application_id"));
