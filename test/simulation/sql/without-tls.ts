/** Lets nodes have a cluster key, which tokens need. The simulated network has no TLS, and Web Crypto works outside of virtual time. */
import { KeyCertificates } from "../../../src/core/server/tls/key-certificates.ts";
import { ConnectionEnd } from "../harness/connection.ts";

KeyCertificates.prototype.issue = async () => ({ cert: "", key: "", authorities: "" });
Object.assign(ConnectionEnd.prototype, { certificate: () => ({ publicKey: "", isSignedBy: () => true }) });
