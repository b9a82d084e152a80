import { done, failed, type Outcome } from "../base/mod.ts";
import type { HttpTlsConfig, NodeTlsConfig, ReadFiles } from "../config/mod.ts";
import type { PeerTls, ServerTls } from "../ports/mod.ts";
import { type CertificatePair, readAuthorities, readPair } from "./certificates.ts";

/** Reads the certificates for node-to-node connections. The error is what the node logs before it exits. */
export function readNodeTls(files: ReadFiles, config: NodeTlsConfig): Outcome<PeerTls> {
  const pair = readPair(files, config);
  if (!pair.ok) {
    const before =
      config.certFile === "" ? "create cluster client" : "start node mux: failed to create node-to-node mux";
    const what = config.certFile === "" ? "failed to create TLS config" : "cannot create cert monitor";
    return failed(`failed to ${before}: ${what}: ${pair.error}`);
  }
  const authorities = readAuthorities(files, config.caCertFile);
  if (!authorities.ok)
    return failed(`failed to create Raft dialer: failed to create TLS config for Raft dialer: ${authorities.error}`);
  return done({
    ...pair.value,
    authorities: authorities.value,
    trustsAnyServer: config.noVerify,
    serverName: config.verifyServerName,
    verifiesClients: config.verifyClient,
    commonName: config.verifyCommonName,
  });
}

/** Reads the certificates of the HTTP API. The error is logged after `failed to start HTTP server: `. `issued` replaces the files of the pair. */
export function readHttpTls(files: ReadFiles, config: HttpTlsConfig, issued?: CertificatePair): Outcome<ServerTls> {
  const pair = issued ? done(issued) : readPair(files, config);
  if (!pair.ok) return pair;
  const authorities = readAuthorities(files, config.caCertFile);
  if (!authorities.ok) return authorities;
  return done({
    ...pair.value,
    authorities: authorities.value,
    verifiesClients: config.verifyClient,
    commonName: config.verifyCommonName,
  });
}
