import type { KeyObject } from "node:crypto";
import process from "node:process";
import { type PeerCalls, pairFaultBy } from "../shared/mod.ts";

/**
 * Returns whether `node:http` and `node:tls` can serve connections that are passed to them. They can since Deno replaced them with
 * ports of Node's own modules, which also brought this function.
 */
export const hasNodeServers = (): boolean => "setMaxIdleHTTPParsers" in process.getBuiltinModule("node:http");

export const tooOld = (feature: string): Error =>
  new Error(`${feature} needs Deno 2.8 or newer, and this is v${Deno.version.deno}`);

/** Checks a certificate and its key. Older versions of Deno lack `checkPrivateKey`, so there it compares the public keys. */
export const pairFault: PeerCalls["pairFault"] = (cert, key) => {
  const crypto = process.getBuiltinModule("node:crypto");
  if (hasNodeServers()) return pairFaultBy(crypto)(cert, key);
  const form = { type: "spki", format: "der" } as const;
  class X509Certificate extends crypto.X509Certificate {
    override checkPrivateKey(privateKey: KeyObject): boolean {
      return this.publicKey.export(form).equals(crypto.createPublicKey(privateKey).export(form));
    }
  }
  return pairFaultBy({ ...crypto, X509Certificate })(cert, key);
};
