import type { ClusterKeys, DerivedKey } from "../../auth/mod.ts";
import { messageOf } from "../../base/mod.ts";
import type { Entropy, Logger } from "../../ports/mod.ts";
import { authorityCertificate, hostCertificate, type Subject, signRepeatably, subjectOf } from "./x509.ts";

type Purpose = keyof DerivedKey["authoritySeeds"];

/** A certificate from the first key's authority, its private key, and the authorities of all keys, as PEM. */
export interface Issued {
  readonly cert: string;
  readonly key: string;
  readonly authorities: string;
}

const authorityOf = ({ fingerprint, authoritySeeds }: DerivedKey, purpose: Purpose): Promise<Subject> =>
  subjectOf(`quolite ${purpose} CA ${fingerprint}`, authoritySeeds[purpose]);

/** Returns one CA certificate for each key, as PEM. With `isRepeatable` the bytes never change, for tools that compare them. */
export async function authorityCertificates(
  keys: readonly DerivedKey[],
  purpose: Purpose,
  isRepeatable = false,
): Promise<string> {
  const sign = isRepeatable ? signRepeatably : undefined;
  return (await Promise.all(keys.map(async (key) => authorityCertificate(await authorityOf(key, purpose), sign)))).join(
    "",
  );
}

/** Issues this node's certificates. They all have the same key pair, which exists only in memory. */
export class KeyCertificates {
  readonly #keys: ClusterKeys;
  readonly #purpose: Purpose;
  readonly #hosts: readonly string[];
  readonly #seed = new Uint8Array(32);
  #issuedFor: ClusterKeys["current"] | null = null;

  constructor(keys: ClusterKeys, purpose: Purpose, hosts: readonly string[], entropy: Entropy) {
    this.#keys = keys;
    this.#purpose = purpose;
    this.#hosts = hosts;
    entropy.fill(this.#seed);
  }

  async issue(): Promise<Issued> {
    const { current } = this.#keys;
    this.#issuedFor = current;
    const subject = await subjectOf("quolite", this.#seed);
    const cert = await hostCertificate(subject, await authorityOf(current[0], this.#purpose), this.#hosts);
    return { cert, key: subject.privateKeyPem, authorities: await authorityCertificates(current, this.#purpose) };
  }

  /** Calls `renewed` for each change of the keys since the last `issue`, in order. */
  watch(log: Logger, renewed: (issued: Issued) => void): void {
    let renewing = Promise.resolve();
    const renew = (): void => {
      renewing = renewing
        .then(async () => renewed(await this.issue()))
        .catch((error) => log.log("auth", `failed to renew the ${this.#purpose} certificate: ${messageOf(error)}`));
    };
    this.#keys.onChange(renew);
    if (this.#issuedFor !== this.#keys.current) renew();
  }
}
