import { done, failed, messageOf, type Outcome } from "../base/mod.ts";
import { type ReadFiles, readNamedFile, WatchedFiles } from "../config/mod.ts";
import type { Timers } from "../ports/mod.ts";

/** A certificate and its key, in PEM. */
export interface CertificatePair {
  readonly cert: string;
  readonly key: string;
}

/** Paths of a certificate and its key. */
export interface CertificateFiles {
  readonly certFile: string;
  readonly keyFile: string;
}

/** Reads a certificate and its key. Fails with `open PATH: …`, or if the two files are swapped. */
export function readPair(files: ReadFiles, { certFile, keyFile }: CertificateFiles): Outcome<CertificatePair> {
  const cert = readNamedFile(files, certFile);
  if (!cert.ok) return cert;
  const key = readNamedFile(files, keyFile);
  if (!key.ok) return key;
  if (holds(cert.value, "key") && holds(key.value, "certificate"))
    return failed(`certificate and key are swapped: ${certFile} has the key, and ${keyFile} the certificate`);
  return done({ cert: cert.value, key: key.value });
}

/** Returns whether a PEM text has only a certificate or only a key, as asked. */
function holds(pem: string, what: "certificate" | "key"): boolean {
  const [hasCertificate, hasKey] = [
    /-----BEGIN [A-Z0-9 ]*CERTIFICATE-----/.test(pem),
    /-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----/.test(pem),
  ];
  return hasCertificate !== hasKey && hasKey === (what === "key");
}

/** Reads a file of CA certificates. Returns null if none is configured. */
export function readAuthorities(files: ReadFiles, path: string | null): Outcome<string | null> {
  if (path === null) return done(null);
  const text = readNamedFile(files, path);
  if (!text.ok || text.value.includes("-----BEGIN CERTIFICATE-----")) return text;
  return failed(`failed to load CA certificate(s) for verification in "${path}"`);
}

/** Reloads the certificate and key when either file changes. New CA certificates require a restart. */
export class Certificates<Tls extends CertificatePair> {
  readonly #files: ReadFiles;
  readonly #paths: CertificateFiles;
  readonly #watched: WatchedFiles;
  readonly #log: (text: string) => void;
  #tls: Tls;

  constructor(files: ReadFiles, paths: CertificateFiles, tls: Tls, timers: Timers, log: (text: string) => void) {
    this.#files = files;
    this.#paths = paths;
    this.#watched = new WatchedFiles(files, [paths.certFile, paths.keyFile], timers);
    this.#log = log;
    this.#tls = tls;
  }

  /**
   * Calls `renewed` with each new pair until the process ends. If a new pair is unusable, the last one stays in use.
   */
  watch(renewed: (tls: Tls) => void): void {
    this.#watched.watch(() => this.#reload(renewed));
  }

  #reload(renewed: (tls: Tls) => void): void {
    const pair = readPair(this.#files, this.#paths);
    if (!pair.ok) {
      this.#log(`failed to reload certificates: ${pair.error}`);
      return;
    }
    if (pair.value.cert === this.#tls.cert && pair.value.key === this.#tls.key) return;
    const tls = { ...this.#tls, ...pair.value };
    try {
      renewed(tls);
      this.#tls = tls;
    } catch (error) {
      // Perhaps only one of the two files has been replaced yet.
      this.#log(`failed to reload certificates: ${messageOf(error)}`);
    }
  }
}
