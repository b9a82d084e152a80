import { generateKeyPairSync, sign } from "node:crypto";

const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");

/** Issuer of JSON Web Tokens with a key of its own. */
export class TokenIssuer {
  readonly #keys = generateKeyPairSync("ed25519");
  /** The public key in PEM. */
  readonly publicKey = this.#keys.publicKey.export({ type: "spki", format: "pem" }).toString();

  /** Returns an `Authorization` header with a signed token. */
  header(claims: object, head: object = { alg: "EdDSA", typ: "JWT" }): string {
    const text = `${encode(head)}.${encode(claims)}`;
    return `Bearer ${text}.${sign(null, Buffer.from(text), this.#keys.privateKey).toString("base64url")}`;
  }
}
