import type { Decrypter } from "age-encryption";
import { peek, pulled } from "../../base/streams/mod.ts";
import { readNamedFile } from "../../config/mod.ts";
import type { Files } from "../../ports/mod.ts";
import { parseKeys, privateKey } from "./key-lines.ts";
import { ageMagic, beginsAsAge } from "./label.ts";

type Body = ReadableStream<Uint8Array>;

/** A backup can't be decrypted, so downloading it again would not help. */
export class DecryptionError extends Error {}

/** The private keys for a restore. Their files are read when a backup needs them, so a node that has data starts without them. */
export class IdentityFile {
  readonly #files: Files;
  readonly #flag: string;
  readonly #paths: readonly string[];
  #decrypter: Promise<Decrypter> | null = null;

  /** `flag` is the flag that gives the paths, for error messages. */
  constructor(files: Files, flag: string, paths: readonly string[]) {
    this.#files = files;
    this.#flag = flag;
    this.#paths = paths;
  }

  /** Decrypts the file `name` if it is encrypted. Both the call and the stream fail with the error of `body`, or with `DecryptionError`. */
  async decrypted(body: Body, name: string): Promise<Body> {
    const { head, whole } = await peek(body.getReader(), ageMagic.length);
    if (!beginsAsAge(head)) return whole;
    const source = (await withBoundedHeader(whole, name)).getReader();
    const cancel = (reason: unknown): Promise<void> => source.cancel(reason);
    const fail = async (error: unknown): Promise<never> => {
      // If the download has failed, this rejects with its error.
      await cancel(error);
      if (error instanceof DecryptionError) throw error;
      if (error !== noMatch) throw damaged(name);
      throw new DecryptionError(`${name} is encrypted for other keys than those in ${this.#paths.join(", ")}`);
    };
    this.#decrypter ??= this.#load();
    const encrypted = pulled(() => source.read(), cancel);
    const plain = (await this.#decrypter.then((keys) => keys.decrypt(encrypted)).catch(fail)).getReader();
    return pulled(() => plain.read().catch(fail), cancel);
  }

  async #load(): Promise<Decrypter> {
    const [flag, paths] = [this.#flag, this.#paths];
    if (paths.length === 0)
      throw new DecryptionError(`the backup is encrypted: pass its private key with ${flag} FILE`);
    const { Decrypter } = await import("age-encryption");
    const decrypter = new Decrypter();
    for (const path of paths) {
      const text = readNamedFile(this.#files, path);
      const keys = text.ok ? parseKeys(text.value, privateKey, (key) => decrypter.addIdentity(key)) : text;
      const which = paths.length > 1 ? `${flag} ${path}` : flag;
      if (!keys.ok) throw new DecryptionError(`failed to read the file of ${which}: ${keys.error}`);
    }
    // Identities are tried in order, so this one tells a wrong key from a damaged file.
    decrypter.addIdentity({ unwrapFileKey: () => Promise.reject(noMatch) });
    return decrypter;
  }
}

const noMatch = new Error("no identity matches");

const damaged = (name: string): DecryptionError =>
  new DecryptionError(
    `${name} is damaged: its encrypted data is corrupt or incomplete. Move it away, or choose an earlier backup`,
  );

/** Enough for the longest label and hundreds of recipients. */
const headerBytesMax = 1024 * 1024;

/** Returns a stream with the same bytes once the end of the header has arrived, because the library would buffer any amount before it. */
async function withBoundedHeader(body: Body, name: string): Promise<Body> {
  let rest = body;
  for (let bytes = 1024; bytes <= headerBytesMax; bytes *= 4) {
    const { head, whole } = await peek(rest.getReader(), bytes);
    // The header's last line has a MAC of 43 characters.
    if (/\n--- .{43}\n/.test(new TextDecoder().decode(head.subarray(0, bytes)))) return whole;
    rest = whole;
  }
  await rest.cancel();
  throw damaged(name);
}
