// Nodes have no private key, so what they must read back from a file is in its label: the first stanza of the age header. Implementations
// of age skip stanzas of unknown types, but the header's MAC covers them.

export const labelType = "quolite";
export const ageMagic = "age-encryption.org/v1\n";

const labelPattern = new RegExp(`^${ageMagic}-> ${labelType} (\\w+)\\n([A-Za-z0-9+/\\n]*)`);

interface Label {
  /** The `Recipients.id` for which the file was encrypted. */
  readonly recipientsId: string;
  /** As much of the label's contents as was read. */
  readonly bytes: Uint8Array;
}

export const beginsAsAge = (head: Uint8Array): boolean =>
  new TextDecoder().decode(head.subarray(0, ageMagic.length)) === ageMagic;

/** Returns an offset in the file that is past the first `labelBytes` of its label. A line of 65 characters encodes 48 bytes. */
export const labelEndAt = (labelBytes: number): number => 65 * (1 + Math.ceil(labelBytes / 48));

/** Parses the beginning of a file. Returns null if quolite did not encrypt it. */
export function parseLabel(head: Uint8Array): Label | null {
  const [, recipientsId, lines = ""] = labelPattern.exec(new TextDecoder().decode(head)) ?? [];
  if (recipientsId === undefined) return null;
  const base64 = lines.replaceAll("\n", "");
  return { recipientsId, bytes: Uint8Array.fromBase64(base64.length % 4 === 1 ? base64.slice(0, -1) : base64) };
}
