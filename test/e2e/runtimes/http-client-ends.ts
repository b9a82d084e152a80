/**
 * Sends two requests and ends without `exit`, with idle connections: `http-client-ends.ts RUNTIME HTTP-PORT
 * HTTPS-PORT`.
 */
import { type RuntimePorts, readResponse } from "../../../src/core/ports/mod.ts";
import { pem } from "../../support/pem.ts";

const [runtime = "", httpPort, httpsPort] = process.argv.slice(2);
const { ports }: { ports: RuntimePorts } = await import(`../../../src/runtime/${runtime}/ports.ts`);
const { httpClient } = ports;
const tls = { cert: null, key: null, authorities: pem("authority"), trustsAnyServer: false, serverName: null };
for (const url of [`http://127.0.0.1:${httpPort}`, `https://127.0.0.1:${httpsPort}`]) {
  const request = { method: "GET", url, headers: {}, body: null, tls, usesProxy: false };
  const response = await httpClient.request(request, new AbortController().signal);
  await readResponse(response, 10_000);
  console.log(response.status);
}
