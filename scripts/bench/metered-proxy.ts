/** A TLS-terminating proxy that counts what a provider would bill. It needs `openssl`, and Linux's `ss`. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { createServer } from "node:tls";
import { freePort } from "../../test/support/free-port.ts";

/** IPv4 and TCP with timestamps. */
const headerBytes = 52;

export interface MeteredProxy {
  readonly url: string;
  readonly caFile: string;
  /** The traffic of the open connections in both directions, with packet headers. */
  bytes(): number;
}

/** `targetPort` is asked for each connection. */
export async function startMeteredProxy(dir: string, targetPort: () => number): Promise<MeteredProxy> {
  const caFile = join(dir, "proxy.crt");
  const keyFile = join(dir, "proxy.key");
  const request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost";
  execFileSync("openssl", [...request.split(" "), "-keyout", keyFile, "-out", caFile], { stdio: "ignore" });
  const port = await freePort();
  createServer({ cert: readFileSync(caFile), key: readFileSync(keyFile), noDelay: true }, (socket) => {
    pipeline(socket, connect({ port: targetPort(), host: "127.0.0.1", noDelay: true }), socket, () => {});
  })
    .listen(port, "127.0.0.1")
    .unref();
  const bytes = (): number => {
    const text = execFileSync("ss", ["-tinH", `sport = :${port}`], { encoding: "utf8" });
    const sum = (pattern: RegExp): number => [...text.matchAll(pattern)].reduce((all, [, one]) => all + Number(one), 0);
    return sum(/ bytes_(?:sent|received):(\d+)/g) + headerBytes * sum(/ segs_(?:in|out):(\d+)/g);
  };
  return { url: `wss://localhost:${port}`, caFile, bytes };
}
