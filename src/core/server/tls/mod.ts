/** server/tls: the certificates that follow from the cluster key, and the connections that use them. */
export { authorityCertificates, KeyCertificates } from "./key-certificates.ts";
export { KeyedPeers, nodeName } from "./keyed-peers.ts";
