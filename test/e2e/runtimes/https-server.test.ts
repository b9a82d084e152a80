import { type ClientHttp2Session, connect as connectH2, constants } from "node:http2";
import { Agent, request } from "node:https";
import { connect } from "node:tls";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { ask, takenPieces } from "../../support/raw-http.ts";
import { runtimesFor } from "../../support/tier.ts";
import { Child } from "./child.ts";
import { httpCases } from "./http-cases.ts";
import type { Seen, Stats } from "./http-fixture.ts";
import { askH2 } from "./http2-client.ts";
import { probedInMs, showsTimers } from "./silence-probes.ts";

const mebibyte = 1024 * 1024;

interface Answer {
  readonly status: number;
  readonly body: Buffer;
  /** Whether the body has arrived completely. */
  readonly isWhole: boolean;
}

/** Sends a request over HTTP/1.1. */
function askH1(port: number, path: string, agent: Agent, body: Uint8Array | null = null): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const method = body === null ? "GET" : "POST";
    const asked = request({ port, host: "127.0.0.1", path, method, agent }, (response) => {
      const chunks: Buffer[] = [];
      const status = response.statusCode ?? 0;
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("error", () => undefined);
      response.on("close", () => resolve({ status, body: Buffer.concat(chunks), isWhole: response.complete }));
    });
    asked.on("error", reject);
    asked.end(body ?? undefined);
  });
}

describe.each(runtimesFor("deno"))("the HTTPS server on %s", (runtime) => {
  let child: Child;
  let port = 0;
  let session: ClientHttp2Session;
  const agent = new Agent({ keepAlive: true, maxSockets: 1, rejectUnauthorized: false });
  const stats = async (): Promise<Stats> => JSON.parse((await askH1(port, "/stats", agent)).body.toString());
  const until = (isSo: (now: Stats) => boolean): Promise<void> =>
    expect.poll(async () => isSo(await stats())).toBe(true);

  beforeAll(async () => {
    child = new Child(runtime, "http-fixture.ts", [runtime, "localhost", "https"]);
    port = Number(await child.line(0));
    session = connectH2(`https://127.0.0.1:${port}`, { rejectUnauthorized: false });
    session.on("error", () => undefined);
  });
  afterAll(() => {
    session.destroy();
    agent.destroy();
    child.end();
  });

  describe.each(["HTTP/1.1", "HTTP/2"])("over %s", (version) => {
    const say = (path: string, body: Uint8Array | null = null): Promise<Answer> =>
      version === "HTTP/2"
        ? askH2(session, path, body === null ? "GET" : "POST", "", body ?? "")
        : askH1(port, path, agent, body);

    test("the HTTPS server passes the URL, method and client address to the app unchanged", async () => {
      const seen: Seen = JSON.parse((await say("/db/execute/../query?q=a;b%20'")).body.toString());
      expect(seen.url.slice(seen.url.indexOf("/", 8))).toBe("/db/execute/../query?q=a;b%20'");
      expect([seen.method, seen.remoteAddress]).toEqual(["GET", "127.0.0.1"]);
      expect((await say("/none")).status).toBe(404);
      expect((await say("/throw")).status).toBe(500);
    });

    test("the HTTPS server passes request and response bodies unchanged", async () => {
      for (const count of [0, 1, 256, 16_384, 16_385, 3 * mebibyte]) {
        const { body, isWhole } = await say(`/bytes?count=${count}`);
        expect([body.length, isWhole, body.every((byte, at) => byte === at % 256)]).toEqual([count, true, true]);
        const { length } = JSON.parse((await say("/whole", body)).body.toString());
        expect(length).toBe(count);
      }
      expect((await say("/unicode")).body.toString()).toBe("grüße \u{1f600} \u0000");
    });

    test("an HTTPS download whose source fails is aborted, so that the client sees it as incomplete", async () => {
      expect(await say(`/download?bytes=${2 * mebibyte}`)).toMatchObject({ status: 200, isWhole: true });
      const broken = await say(`/download?bytes=${8 * mebibyte}&breaks=${mebibyte}`);
      expect([broken.status, broken.isWhole]).toEqual([200, false]);
      expect(broken.body.every((byte) => byte === 65)).toBe(true);
    });
  });

  describe("over HTTP/2, as over HTTP/1.1", () => httpCases((...request) => askH2(session, ...request), "2"));

  test("the app is notified when an HTTP/2 client cancels a request", async () => {
    const before = await stats();
    const streams = ["/wait", "/silent"].map((path) => session.request({ ":path": path }).on("error", () => undefined));
    await until((now) => now.waiting > before.waiting);
    for (const stream of streams) stream.close(constants.NGHTTP2_CANCEL);
    await expect.poll(stats, { timeout: 15_000 }).toMatchObject({ gone: before.gone + 1, cancels: before.cancels + 1 });
  });

  test("a slow request doesn't block others on the same HTTP/2 connection", async () => {
    const slow = askH2(session, "/held");
    const quick = await Promise.all(Array.from({ length: 50 }, (_, nth) => askH2(session, `/x?${nth}`)));
    expect(quick.every(({ status }) => status === 200)).toBe(true);
    expect(await Promise.race([slow.then(() => "over"), "under way"])).toBe("under way");
    await askH2(session, "/go-on");
    expect((await slow).status).toBe(200);
  });

  test.skipIf(!showsTimers)("the HTTPS server sends TCP keepalive probes after 15 s of inactivity", async () => {
    await askH2(session, "/x");
    const from = session.socket.localPort ?? 0;
    await expect.poll(() => probedInMs(port, from) ?? Infinity).toBeLessThanOrEqual(15_000);
  });

  test("the HTTPS server applies backpressure to an upload, and fails the read when the client disconnects", async () => {
    const before = await stats();
    const socket = connect({ port, host: "127.0.0.1", rejectUnauthorized: false }).on("error", () => undefined);
    // Always close it, since the server waits for it at its end.
    onTestFinished(() => void socket.destroy());
    socket.write("POST /read-held HTTP/1.1\r\nHost: x\r\nContent-Length: 1073741824\r\n\r\n");
    expect(await takenPieces(socket, Buffer.alloc(mebibyte, 66), 128)).toBeLessThan(64);
    await until((now) => now.readBytes > before.readBytes);
    socket.destroy();
    await askH1(port, "/go-on", agent);
    await until((now) => now.readErrors > before.readErrors);
  });

  test("the HTTPS server responds to plain HTTP with 400, and rejects TLS older than 1.2", async () => {
    const plain = await ask(port, "/x");
    expect([plain.status, plain.body.toString()]).toEqual([400, "Client sent an HTTP request to an HTTPS server.\n"]);
    const old = connect({
      port,
      host: "127.0.0.1",
      rejectUnauthorized: false,
      maxVersion: "TLSv1.1",
      minVersion: "TLSv1",
    });
    await new Promise((resolve) => old.once("error", resolve));
    expect((await askH1(port, "/x", agent)).status).toBe(200);
  });

  test("the HTTPS server times out a stalled request body with 408, and closes idle connections", async () => {
    const impatient = new Child(runtime, "http-fixture.ts", [runtime, "localhost", "https", "3000"]);
    onTestFinished(() => impatient.end());
    const to = { port: Number(await impatient.line(0)), host: "127.0.0.1", rejectUnauthorized: false };
    const heard = (text: string): Promise<string> =>
      new Promise((resolve) => {
        let all = "";
        const socket = connect(to).on("error", () => undefined);
        socket.on("data", (bytes: Buffer) => {
          all += bytes.toString("latin1");
        });
        socket.on("close", () => resolve(all.slice(0, 12)));
        socket.write(text);
      });
    const h2 = connectH2(`https://127.0.0.1:${to.port}`, to).on("error", () => undefined);
    const slow = h2.request({ ":path": "/whole", ":method": "POST", "content-length": "50" });
    slow.on("error", () => undefined).write("begun");
    const refused = new Promise((resolve) => slow.on("response", (head) => resolve(head[":status"])));
    const left = new Promise((resolve) => h2.on("close", () => resolve("left")));
    const silent = heard("POST /whole HTTP/1.1\r\nHost: x\r\nContent-Length: 50\r\n\r\nbegun");
    expect(await Promise.all([silent, heard("GET /x HTTP/1.1\r\nHost: x\r\n\r\n"), refused, left])).toEqual([
      "HTTP/1.1 408",
      "HTTP/1.1 200",
      408,
      "left",
    ]);
  });

  test("a closing HTTPS server finishes its requests in flight, and then refuses connections", async () => {
    const before = await stats();
    const slow = [
      askH2(session, "/slow?ms=500"),
      askH1(port, "/slow?ms=500", new Agent({ rejectUnauthorized: false })),
    ];
    await until((now) => now.slow === before.slow + slow.length);
    await askH1(port, "/close", agent);
    expect((await Promise.all(slow)).map(({ body }) => body.toString())).toEqual(["slow 500", "slow 500"]);
    await expect.poll(() => child.out).toMatch(/^closed /m);
    await expect(askH1(port, "/x", new Agent({ rejectUnauthorized: false }))).rejects.toThrow();
  });
});
