import { strict as assert } from "node:assert";
import { createHash } from "node:crypto";
import type { AgentOptions } from "node:http";
import nodeTls from "node:tls";
import {
  type ClientTls,
  type HttpClient,
  HttpClientError,
  type HttpClientRequest,
  type HttpClientResponse,
  readResponse,
} from "../../../src/core/ports/mod.ts";
import { NodeHttpClient } from "../../../src/runtime/shared/http-client.ts";
import type { SocketQuirks } from "../../../src/runtime/shared/mod.ts";
import { pem } from "../../support/pem.ts";
import type { Arrival, ServicePorts, ServiceStats } from "./http-service.ts";
import { later, until } from "./peer-ends.ts";
import type { Cases } from "./verdicts.ts";

const mebibyte = 1024 * 1024;

const tlsOf = (rest: Partial<ClientTls> = {}): ClientTls => ({
  cert: null,
  key: null,
  authorities: pem("authority"),
  trustsAnyServer: false,
  serverName: null,
  ...rest,
});
const trusting = tlsOf();

/** A body that is generated while it is read. */
class Source {
  readonly hash = createHash("sha256");
  madeBytes = 0;
  isCancelled = false;
  readonly stream: ReadableStream<Uint8Array>;
  readonly sizeBytes: number;

  constructor(sizeBytes: number, chunkBytes = 100_000) {
    this.sizeBytes = sizeBytes;
    this.stream = new ReadableStream(
      {
        pull: async (controller) => {
          await later(0);
          const chunk = new Uint8Array(Math.min(chunkBytes, sizeBytes - this.madeBytes)).fill(this.madeBytes % 251);
          this.madeBytes += chunk.length;
          this.hash.update(chunk);
          if (chunk.length > 0) controller.enqueue(chunk);
          else controller.close();
        },
        cancel: () => {
          this.isCancelled = true;
        },
      },
      { highWaterMark: 0 },
    );
  }
}

/** Returns the cases for the adapter of one runtime. They need an `HttpService` at `ports`. */
export function httpClientCases(httpClient: HttpClient, quirks: SocketQuirks, ports: ServicePorts): Cases {
  const plain = `http://127.0.0.1:${ports.http}`;
  const secure = `https://127.0.0.1:${ports.https}`;
  const never = new AbortController().signal;

  const ask = (
    url: string,
    rest: Partial<HttpClientRequest> = {},
    signal = never,
    client = httpClient,
  ): Promise<HttpClientResponse> =>
    client.request({ method: "GET", url, headers: {}, body: null, tls: trusting, usesProxy: false, ...rest }, signal);
  const textOf = async (response: HttpClientResponse): Promise<string> =>
    Buffer.from(await readResponse(response, mebibyte)).toString();
  const arrival = async (...request: Parameters<typeof ask>): Promise<Arrival> =>
    JSON.parse(await textOf(await ask(...request)));
  const stats = async (): Promise<ServiceStats> => JSON.parse(await textOf(await ask(`${plain}/stats`)));
  /** Creates a client with connections of its own. */
  const clientWith = (options?: AgentOptions): HttpClient => new NodeHttpClient(quirks, options);
  const faultOf = async (failing: Promise<unknown>): Promise<readonly [code: string, message: string]> => {
    try {
      await failing;
    } catch (error) {
      assert.ok(error instanceof HttpClientError, String(error));
      return [error.code, error.message];
    }
    return ["none", ""];
  };
  const assertFault = async (failing: Promise<unknown>, code: string, message: string | RegExp): Promise<void> => {
    const [found, text] = await faultOf(failing);
    assert.equal(found, code, text);
    if (typeof message === "string") assert.equal(text, message);
    else assert.match(text, message);
  };

  return {
    "the HTTP client sends the method, target and headers unchanged": async () => {
      const headers = { Host: "bucket.test", "X-Amz-Date": "now", authorization: "a b" };
      const target = "/a%2Fb//../c/%C3%A4'(1)?x=%20&y";
      const got = await arrival(plain + target, { headers });
      assert.deepEqual([got.method, got.target, got.sizeBytes], ["GET", target, 0]);
      assert.deepEqual(got.headers, [...Object.entries(headers).flat(), "Connection", "keep-alive"]);
      const put = await arrival(`${plain}?x`, { method: "PUT", body: Buffer.from("grüße"), headers: { a: "b" } });
      assert.deepEqual([put.method, put.target, put.sizeBytes], ["PUT", "/?x", 7]);
      const names = put.headers.filter((_, i) => i % 2 === 0).map((name) => name.toLowerCase());
      assert.deepEqual(names.sort(), ["a", "connection", "content-length", "host"]);
      const signed = await arrival(plain, {
        method: "PUT",
        body: Buffer.from("1234"),
        headers: { "content-length": "4" },
      });
      assert.equal(signed.headers.filter((name) => name.toLowerCase() === "content-length").length, 1);
      assert.equal((await arrival(plain, { method: "POST" })).sizeBytes, 0);
    },
    "the HTTP client neither follows redirects nor decompresses responses": async () => {
      const moved = await ask(`${plain}/moved`);
      assert.deepEqual([moved.status, moved.headers.get("location"), await textOf(moved)], [307, "/stats", "moved"]);
      const packed = await ask(`${plain}/compressed`);
      assert.deepEqual([packed.status, packed.statusText], [200, "Squeezed"]);
      assert.deepEqual([packed.headers.get("x-twice"), packed.headers.get("content-encoding")], ["a, b", "gzip"]);
      assert.equal((await readResponse(packed, 1000))[0], 0x1f);
    },
    "the HTTP client reuses connections, even after responses without a body": async () => {
      const client = clientWith();
      const { connection } = await arrival(plain, {}, never, client);
      assert.equal((await ask(`${plain}/no-content`, {}, never, client)).status, 204);
      await later(20);
      const head = await ask(`${plain}/compressed`, { method: "HEAD" }, never, client);
      assert.equal(head.headers.get("content-encoding"), "gzip");
      await later(20);
      const body = new Source(mebibyte);
      assert.equal((await arrival(plain, { method: "POST", body }, never, client)).connection, connection);
      const first = await arrival(secure, {}, never, client);
      assert.equal((await arrival(secure, {}, never, client)).connection, first.connection);
      // Renewed certificates come in another object.
      assert.notEqual((await arrival(secure, { tls: tlsOf() }, never, client)).connection, first.connection);
    },
    "the HTTP client limits its idle connections, and closes them after a timeout": async () => {
      const client = clientWith({ maxFreeSockets: 2, timeout: 700 });
      const { open } = await stats();
      const asked = Array.from({ length: 9 }, () => arrival(`${plain}/slow?count=200`, {}, never, client));
      assert.equal(new Set((await Promise.all(asked)).map(({ connection }) => connection)).size, 9);
      await until(async () => (await stats()).open <= open + 2);
      const again = await arrival(`${plain}/slow?count=1500`, {}, never, client);
      assert.ok(again.connection >= 0, "a request may take longer");
      await until(async () => (await stats()).open <= open);
    },
    "the HTTP client retries a GET but not a POST when the server closes a reused connection": async () => {
      const client = clientWith();
      await ask(`${plain}/last`, {}, never, client);
      await later(20);
      assert.equal((await arrival(plain, {}, never, client)).method, "GET");
      await ask(`${plain}/last`, {}, never, client);
      await later(20);
      const post = ask(plain, { method: "POST", body: new Uint8Array(3) }, never, client);
      await assertFault(post, "reset", /closed the connection/);
    },
    ...Object.fromEntries(
      [plain, secure].flatMap((url) => [
        [
          `the HTTP client applies backpressure to a large request body over ${url.split(":")[0]}`,
          async () => {
            const body = new Source(64 * mebibyte, mebibyte);
            const sent = arrival(`${url}/held`, { method: "PUT", body });
            for (let seenBytes = 0; seenBytes === 0 || seenBytes < body.madeBytes;) {
              seenBytes = body.madeBytes;
              await later(200);
            }
            assert.ok(body.madeBytes < 48 * mebibyte, `made ${body.madeBytes}`);
            await textOf(await ask(`${plain}/go-on`));
            const { sizeBytes, sha256 } = await sent;
            assert.deepEqual([sizeBytes, sha256], [body.sizeBytes, body.hash.digest("hex")]);
          },
        ],
        [
          `the HTTP client applies backpressure to a large response body over ${url.split(":")[0]}`,
          async () => {
            const before = (await stats()).sentBytes;
            const reader = (await ask(`${url}/download?count=${64 * 16}`)).body.getReader();
            let sizeBytes = (await reader.read()).value?.length ?? 0;
            await later(500);
            const sentBytes = (await stats()).sentBytes - before;
            assert.ok(sentBytes < 48 * mebibyte, `sent ${sentBytes}`);
            for (let next = await reader.read(); !next.done; next = await reader.read()) {
              assert.equal(Object.getPrototypeOf(next.value), Uint8Array.prototype);
              sizeBytes += next.value.length;
            }
            assert.equal(sizeBytes, 64 * mebibyte);
          },
        ],
      ]),
    ),
    "the HTTP client fails a request whose body stream errors or doesn't have its declared length": async () => {
      for (const [sizeBytes, isBroken] of [
        [9, false],
        [11, false],
        [20, true],
      ] as const) {
        const { stream } = new Source(10, 5);
        const reader = stream.getReader();
        const breaking = new ReadableStream<Uint8Array>({
          async pull(controller) {
            const { done, value } = await reader.read();
            if (!done) controller.enqueue(value);
            else if (isBroken) controller.error(new Error("no more to read"));
            else controller.close();
          },
        });
        const sent = ask(plain, { method: "PUT", body: { stream: breaking, sizeBytes } });
        await assertFault(
          sent,
          "request-body",
          isBroken ? "no more to read" : `the body doesn't have ${sizeBytes} bytes`,
        );
      }
    },
    "the HTTP client returns an early response, and cancels the rest of the request body": async () => {
      const body = new Source(1000 * mebibyte, mebibyte);
      const refused = await ask(`${plain}/refused`, { method: "PUT", body });
      assert.deepEqual([refused.status, await textOf(refused)], [403, "not you"]);
      await until(() => body.isCancelled);
    },
    "with Expect: 100-continue, the HTTP client sends no body to a server that rejects the request": async () => {
      const headers = { Expect: "100-continue" };
      const unwanted = new Source(mebibyte);
      const refused = await ask(`${plain}/refused`, { method: "PUT", body: unwanted, headers });
      assert.deepEqual([refused.status, await textOf(refused)], [403, "not you"]);
      await until(() => unwanted.isCancelled);
      assert.equal(unwanted.madeBytes, 0);
      assert.equal((await arrival(plain, { method: "PUT", body: new Source(mebibyte), headers })).sizeBytes, mebibyte);
      // This path sends no `100 Continue`.
      const bytes = new Uint8Array(5);
      assert.equal((await arrival(`${plain}/slow?count=0`, { method: "PUT", body: bytes, headers })).sizeBytes, 5);
    },
    "an abort signal cancels an HTTP request in every phase, and frees its connection": async () => {
      const { open } = await stats();
      await assertFault(ask(plain, {}, AbortSignal.abort()), "aborted", "aborted");
      const phases: Readonly<Record<string, (signal: AbortSignal) => Promise<unknown>>> = {
        "being secured": (signal) => ask(`https://127.0.0.1:${ports.silent}`, {}, signal),
        "waiting for the response": (signal) => ask(`${plain}/stall`, {}, signal),
        "waiting for the secured response": (signal) => ask(`${secure}/stall`, {}, signal),
        "sending the body": (signal) => ask(`${plain}/stall`, { method: "PUT", body: new Source(1e9) }, signal),
        "reading the body": async (signal) => textOf(await ask(`${plain}/stall-in-body`, {}, signal)),
        "reading the secured body": async (signal) => textOf(await ask(`${secure}/stall-in-body`, {}, signal)),
        "leaving the body": async (signal) => {
          const { body } = await ask(`${plain}/download?count=1000`, {}, signal);
          await later(200);
          for await (const _ of body);
        },
      };
      for (const [phase, run] of Object.entries(phases)) {
        const controller = new AbortController();
        setTimeout(() => controller.abort(new Error("enough")), 100);
        assert.deepEqual(await faultOf(run(controller.signal)), ["aborted", "aborted"], phase);
        assert.deepEqual(await faultOf(run(AbortSignal.timeout(100))), ["timeout", "i/o timeout"], phase);
      }
      await until(async () => (await stats()).open <= open);
    },
    "cancelling a response body frees the HTTP client's connection": async () => {
      const { open } = await stats();
      const { body } = await ask(`${plain}/download?count=1000`);
      await body.cancel();
      await assertFault(ask(`${plain}/download?count=1000`).then(textOf), "too-large", /over 1048576 bytes/);
      await until(async () => (await stats()).open <= open);
    },
    "the HTTP client reports a refused connection and an unknown host with distinct codes": async () => {
      const refused = "dial tcp 127.0.0.1:1: connect: connection refused";
      await assertFault(ask("http://127.0.0.1:1"), "connect-refused", refused);
      await assertFault(ask("https://127.0.0.1:1"), "connect-refused", refused);
      // The machine may have no reachable name server.
      const unknown = /^dial tcp: lookup nohost\.invalid: (?:no such host|server misbehaving)$/;
      await assertFault(ask("http://nohost.invalid"), "unknown-host", unknown);
    },
    "the HTTP client reports truncated and malformed responses": async () => {
      const closed = /^127\.0\.0\.1:\d+ closed the connection before the end of its response$/;
      for (const url of [plain, secure]) {
        await assertFault(ask(`${url}/cut`), "reset", closed);
        await assertFault(ask(`${url}/cut`, { method: "POST", body: new Uint8Array(9) }), "reset", closed);
        await assertFault(ask(`${url}/cut-in-body`).then(textOf), "reset", closed);
        await assertFault(ask(`${url}/nonsense`), "protocol", /^malformed HTTP response from 127/);
        await assertFault(ask(`${url}/long-head`), "protocol", /^malformed HTTP response from 127/);
      }
      await assertFault(ask(`http://127.0.0.1:${ports.https}`), "reset", closed);
    },
    "the HTTP client rejects an invalid URL, header or method": async () => {
      for (const url of [
        "",
        "ftp://localhost",
        "http://u:p@localhost",
        "http://localhost/#a",
        `${plain}/ä`,
        `${plain}/ b`,
      ])
        await assertFault(ask(url), "invalid-request", /^not an http or https URL/);
      await assertFault(ask(plain, { headers: { a: "b\r\nc: d" } }), "invalid-request", /header/);
      await assertFault(ask(plain, { method: "G T" }), "invalid-request", /[Mm]ethod/);
    },
    "the HTTP client verifies the server certificate's CA, name and expiry, unless verification is off": async () => {
      const unverified = "tls: failed to verify certificate: x509:";
      const unknown = `${unverified} certificate signed by unknown authority`;
      const localhost = `https://localhost:${ports.https}`;
      assert.equal((await arrival(localhost)).method, "GET");
      assert.equal((await arrival(secure, { tls: tlsOf({ serverName: "node.test" }) })).method, "GET");
      await assertFault(ask(secure, { tls: null }), "tls", unknown);
      await assertFault(ask(secure, { tls: tlsOf({ authorities: pem("other-authority") }) }), "tls", unknown);
      const wrongName = `${unverified} certificate is valid for localhost, node.test, not wrong.test`;
      await assertFault(ask(secure, { tls: tlsOf({ serverName: "wrong.test" }) }), "tls", wrongName);
      const expired = `https://127.0.0.1:${ports.expired}`;
      await assertFault(ask(expired), "tls", `${unverified} certificate has expired or is not yet valid`);
      const insecure = tlsOf({ authorities: null, trustsAnyServer: true, serverName: "wrong.test" });
      assert.equal((await arrival(secure, { tls: insecure })).method, "GET");
      assert.equal((await arrival(expired, { tls: insecure })).method, "GET");
      await assertFault(
        ask(`https://127.0.0.1:${ports.http}`),
        "tls",
        /first record does not look like a TLS handshake/,
      );
    },
    "the HTTP client falls back to the runtime's bundled CAs if the system has none": async () => {
      const { createSecureContext, getCACertificates } = nodeTls;
      const authorities: unknown[] = [];
      nodeTls.getCACertificates = () => [];
      nodeTls.createSecureContext = (options) => {
        authorities.push(options?.ca);
        return createSecureContext(options);
      };
      try {
        await assertFault(ask(secure, { tls: tlsOf({ authorities: null }) }), "tls", /unknown authority$/);
      } finally {
        Object.assign(nodeTls, { createSecureContext, getCACertificates });
      }
      assert.deepEqual(authorities, [undefined]);
    },
    "the HTTP client presents a client certificate for mutual TLS, and rejects a mismatched key": async () => {
      const mutual = `https://127.0.0.1:${ports.mutual}`;
      const shown = (name: string): ClientTls => tlsOf({ cert: pem(name), key: pem(`${name}-key`) });
      assert.equal((await arrival(mutual, { tls: shown("node") })).method, "GET");
      assert.equal((await arrival(mutual, { tls: shown("renewed") })).method, "GET");
      // The server's reason may be lost with the connection.
      for (const tls of [trusting, shown("stranger")]) {
        const [code, text] = await faultOf(ask(mutual, { tls }));
        assert.ok(code === "tls" || code === "reset", `${code}: ${text}`);
      }
      const noPair = tlsOf({ cert: pem("node"), key: pem("renewed-key") });
      await assertFault(ask(mutual, { tls: noPair }), "tls", "tls: private key does not match public key");
    },
    "the HTTP client honours HTTP_PROXY, HTTPS_PROXY and NO_PROXY, and uses no proxy for loopback": async () => {
      const proxy = `http://ada:secret@127.0.0.1:${ports.proxy}`;
      const environment = { HTTP_PROXY: proxy, https_proxy: proxy };
      const client = clientWith({ proxyEnv: environment });
      const through = { usesProxy: true };
      assert.equal(await textOf(await ask("http://far.test/a?b", through, never, client)), "by the proxy");
      const named = `https://node.test:${ports.https}`;
      assert.equal((await arrival(named, through, never, client)).method, "GET");
      await assertFault(ask(`https://wrong.test:${ports.https}`, through, never, client), "tls", /not wrong\.test$/);
      const credentials = `Basic ${Buffer.from("ada:secret").toString("base64")}`;
      const proxied = ["node.test", "wrong.test"].map((host) => `CONNECT ${host}:${ports.https} ${credentials}`);
      assert.deepEqual((await stats()).proxied.slice(-3), [`GET http://far.test/a?b ${credentials}`, ...proxied]);
      for (const loopback of [plain, secure, `http://LOCALHOST:${ports.http}`, `https://localhost:${ports.https}`])
        assert.equal((await arrival(loopback, through, never, client)).method, "GET");
      assert.deepEqual((await stats()).proxied.slice(-2), proxied);
      // Linux and macOS take 0.0.0.0 for this machine, but it is no loopback address.
      const unspecified = `http://0.0.0.0:${ports.http}`;
      assert.equal(await textOf(await ask(unspecified, through, never, client)), "by the proxy");
      assert.equal((await arrival(unspecified, {}, never, client)).method, "GET");
      const exempting = clientWith({ proxyEnv: { ...environment, NO_PROXY: "0.0.0.0" } });
      assert.equal((await arrival(unspecified, through, never, exempting)).method, "GET");
      for (const HTTP_PROXY of [`localhost:${ports.proxy}`, `ada:secret@127.0.0.1:${ports.proxy}`]) {
        const schemeless = clientWith({ proxyEnv: { HTTP_PROXY } });
        assert.equal(await textOf(await ask(unspecified, through, never, schemeless)), "by the proxy");
      }
    },
  };
}
