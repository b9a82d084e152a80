/** Codes of refusals and unknown outcomes that the other node acts upon. */
export const reasonCodes = [
  "has-cluster",
  "other-cluster",
  "forgotten",
  "leadership-lost",
  "unsound-file",
  "no-database",
  "conflict",
] as const;
export type ReasonCode = (typeof reasonCodes)[number];

/**
 * Texts of the same reasons. Nodes up to commit 9da362d send and compare only these texts. Do not change a letter
 * before the second release after that commit.
 */
export const reasonTexts: Readonly<Record<ReasonCode, string>> = {
  "has-cluster": "belongs to a cluster already, which has to be joined",
  "other-cluster": "belongs to another cluster",
  forgotten: "nobody remembers so far back",
  "leadership-lost": "leadership lost while committing log",
  "unsound-file": "not a sound database",
  "no-database": "no such database",
  conflict: "conflicts with the databases",
};
