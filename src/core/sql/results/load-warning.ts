/**
 * Carries a warning from the leader's writer to the node that answers `/db/load`, as the first member of the response's JSON object. That
 * node moves it into a header.
 */

const warningMember = /^\{"warning":("(?:[^"\\]|\\.)*"),/;

export const withLoadWarning = (body: Uint8Array, warning: string): Uint8Array<ArrayBuffer> =>
  new TextEncoder().encode(`{"warning":${JSON.stringify(warning)},${new TextDecoder().decode(body.subarray(1))}`);

/** Returns null for a response without a warning. */
export function splitLoadWarning(text: string): { body: Uint8Array<ArrayBuffer>; warning: string } | null {
  const quoted = warningMember.exec(text)?.[1];
  if (quoted === undefined) return null;
  return { body: new TextEncoder().encode(text.replace(warningMember, "{")), warning: JSON.parse(quoted) };
}
