import { keyReader } from "../auth/mod.ts";
import { done, failed, type Outcome } from "../base/mod.ts";
import { bool, exposedKeyError, flagsText, parseFlags } from "../config/mod.ts";
import type { RuntimePorts } from "../ports/mod.ts";

export const keyUsage = "[-admin [FILE] | -ca [FILE]]";

export const keyOptions = {
  admin: bool(false, "Print the administrator's token for the first key in FILE or QUOLITE_CLUSTER_KEY."),
  ca: bool(false, "Print the CA certificates with which clients verify -http-cert auto, one for each key."),
};

/** Prints a new cluster key, or what follows from an existing one. Returns the exit code. */
export async function runKey(ports: RuntimePorts, args: readonly string[]): Promise<number> {
  const output = await outputOf(ports, args);
  const { process: system } = ports;
  if (output.ok) system.writeOut(output.value);
  else system.writeError(`fatal: ${output.error}\n`);
  return output.ok ? 0 : 1;
}

/** Returns a secret as the output, after making sure that `> FILE` doesn't show it to other users. */
async function asSecret(ports: RuntimePorts, secret: string): Promise<Outcome<string>> {
  (await ports.loadOutputs()).protectStdout();
  return done(`${secret}\n`);
}

async function outputOf(ports: RuntimePorts, args: readonly string[]): Promise<Outcome<string>> {
  const exposed = exposedKeyError(args);
  if (exposed !== null) return failed(exposed);
  const usage = `quolite key ${keyUsage}`;
  const parsed = parseFlags(keyOptions, args);
  if (!parsed.ok)
    return parsed.error.type === "help"
      ? done(`Usage: ${usage}\n\n${flagsText(keyOptions)}`)
      : failed(parsed.error.message);
  if (args.length === 0) {
    const key = new Uint8Array(32);
    ports.entropy.fill(key);
    return asSecret(ports, `qlk_${key.toHex()}`);
  }
  const { values, rest } = parsed.value;
  if (values.admin === values.ca || rest.length > 1)
    return failed(`expected ${usage}; to save a new key, write quolite key > FILE`);
  const read = await keyReader(ports, rest[0] ?? null);
  if (read === null) return failed("expected the file of the cluster key, or the key in QUOLITE_CLUSTER_KEY");
  const keys = read();
  if (!keys.ok) return keys;
  if (values.admin) return asSecret(ports, keys.value[0].adminSecret);
  const { authorityCertificates } = await import("../server/tls/mod.ts");
  return done(await authorityCertificates(keys.value, "https", true));
}
