/** Why a password or token was not checked. It may be right or wrong, so the client should try again. */
export type Unchecked = "busy" | "broken" | "keyless" | "unavailable";

export const uncheckedTexts: Readonly<Record<Unchecked, string>> = {
  busy: "too many passwords to check",
  broken: "the thread that checks passwords has failed: try again, and see the node's log for the cause",
  unavailable: "the token can't be checked while this node is starting, overloaded or without a leader: try again",
  keyless: "the token's key is unknown, and its issuer can't be asked now: try again, and see the log if this persists",
};

export const isUnchecked = (result: unknown): result is Unchecked =>
  typeof result === "string" && Object.hasOwn(uncheckedTexts, result);
