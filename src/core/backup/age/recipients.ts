import type { Recipient } from "age-encryption";
import { done, failed, type Outcome } from "../../base/mod.ts";
import { parseKeys, publicKey } from "./key-lines.ts";
import { labelType } from "./label.ts";

/** The public keys for which backups are encrypted (`-backup-recipients`). */
export class Recipients {
  /** Identifies the set of keys, so that a rotation can be noticed. */
  readonly id: string;
  readonly keys: readonly string[];

  private constructor(id: string, keys: readonly string[]) {
    this.id = id;
    this.keys = keys;
  }

  static async parse(text: string): Promise<Outcome<Recipients>> {
    const { Encrypter } = await import("age-encryption");
    const keys = parseKeys(text, publicKey, (key) => new Encrypter().addRecipient(key));
    if (!keys.ok) return keys;
    // The library writes the stanzas of age 1.4 for these keys, which plugins made for age 1.3 ignore, and we can't check their backups.
    if (keys.value.some((key) => /^age1tag(?:pq)?1/.test(key)))
      return failed("found a hardware key (age1tag…), whose plugin may not open the backups. Use a key of age-keygen");
    const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(keys.value.toSorted().join()));
    return done(new Recipients(new Uint8Array(hash, 0, 8).toHex(), keys.value));
  }

  /** Advice for the log, or null. Any one key decrypts a file, so it is only as safe as the weakest. */
  get warning(): string | null {
    if (new Set(this.keys.map((key) => key.startsWith("age1pq1"))).size < 2) return null;
    return "warning: -backup-recipients mixes post-quantum and classic keys, so backups are not quantum-safe. Use only one kind";
  }

  /** Encrypts a stream. `label` stays readable without a key. */
  async encrypt(
    body: ReadableStream<Uint8Array>,
    label: Uint8Array = new Uint8Array(0),
  ): Promise<ReadableStream<Uint8Array>> {
    const { Encrypter, Stanza } = await import("age-encryption");
    const parser = new Encrypter();
    for (const key of this.keys) parser.addRecipient(key);
    // The library takes a recipient with an unknown stanza, like the label, for post-quantum, and refuses it beside a classic key. So the
    // label and all keys are one recipient. Only this private member offers the library's recipients for the keys.
    const parsed: readonly Recipient[] = Reflect.get(parser, "recipients");
    const encrypter = new Encrypter();
    encrypter.addRecipient({
      wrapFileKey: async (fileKey) => {
        const stanzas = await Array.fromAsync(parsed, (recipient) => recipient.wrapFileKey(fileKey));
        return [new Stanza([labelType, this.id], label), ...stanzas.flat()];
      },
    });
    return encrypter.encrypt(body);
  }
}

/**
 * Tells whether a stored backup has to be replaced, because some of today's recipients may be unable to read it. `storedId` is null if it
 * is not encrypted. Throws rather than let a node with a forgotten flag continue an encrypted backup in plaintext.
 */
export function needsReencryption(storedId: string | null, recipients: Recipients | null): boolean {
  if (storedId !== null && recipients === null)
    throw new Error(
      "the backup there is encrypted, but this node has no -backup-recipients. Add the flag, or use another destination",
    );
  return storedId !== (recipients?.id ?? null);
}
