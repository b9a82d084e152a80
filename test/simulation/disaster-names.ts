const names = ["recovery", "restore", "load", "lost receipts", "second node", "lost disk"] as const;

/** The disasters with which a run can end (see `Disasters`). */
export type DisasterName = (typeof names)[number];

export function disasterNamed(text: string): DisasterName {
  const name = names.find((one) => one === text);
  if (name === undefined) throw new Error(`expected one of the disasters ${names.join(", ")}, found "${text}"`);
  return name;
}
