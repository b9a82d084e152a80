import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import process from "node:process";
import { createServer as createTlsServer } from "node:tls";
import {
  type AcceptGuest,
  guestSubprotocol,
  type HubDialOptions,
  type RuntimePorts,
} from "../../../src/core/ports/mod.ts";
import { OwnedPorts } from "../../../src/core/server/owned-ports.ts";
import { guestsInThread, guestsOnMain } from "../../../src/core/server/serving/guest-bridge.ts";
import type { GuestCalls, GuestEvents, MainSide } from "../../../src/core/server/serving/messages.ts";
import { linkPair } from "../../support/link-pair.ts";
import { pem } from "../../support/pem.ts";
import { linkOf, SlowLink } from "../../support/slow-link.ts";
import { End, later, until } from "./peer-ends.ts";
import type { Cases } from "./verdicts.ts";

type Kind = "plain" | "TLS" | "bridged";

const mebibyte = 1024 * 1024;
/** More than the system's buffers hold. */
const floodBytes = 16 * mebibyte;
const ignore = (): void => undefined;

/** Puts the bridge of `-http-threads` in front of `accept`. */
function bridged(accept: AcceptGuest): AcceptGuest {
  const main = guestsOnMain(() => callee, accept);
  const thread = guestsInThread(() => caller);
  const { caller, callee } = linkPair<GuestEvents & Pick<MainSide, "failed">, GuestCalls>(
    { ...main.methods, failed: ({ text }) => assert.fail(text) },
    thread.methods,
  );
  return thread.accept;
}

async function openHub(ports: RuntimePorts, kind: Kind, certificate = "node") {
  const ends: End[] = [];
  const accept: AcceptGuest = (socket) => {
    const end = Object.assign(new End(), { socket });
    ends.push(end);
    return end;
  };
  const tls = {
    cert: pem(certificate),
    key: pem(`${certificate}-key`),
    authorities: null,
    verifiesClients: false,
    commonName: null,
  };
  const server = await ports.serveHttp(
    { fastPath: () => null, fetch: () => new Response() },
    {
      host: "127.0.0.1",
      port: 0,
      https: kind === "TLS" ? { tls, refused: ignore } : null,
      headerBytesMax: 4096,
      connectionsMax: 3,
      headMsMax: 60_000,
      idleMsMax: 0,
      unsentBytesMax: 1,
      webSockets: { messageBytesMax: 0, subprotocolFor: () => guestSubprotocol, connected: () => assert.fail() },
      acceptGuest: kind === "bridged" ? bridged(accept) : accept,
    },
  );
  const next = (): Promise<End> => until(() => ends.length > 0).then(() => ends.shift() ?? assert.fail());
  const url = `${kind === "TLS" ? "wss" : "ws"}://127.0.0.1:${server.port}/any/prefix`;
  return {
    server,
    url,
    next,
    async pair(): Promise<readonly [guest: End, hub: End]> {
      return [await opened(dial(ports, url)), await next()];
    },
    /** Connects a client that sends its own frames. */
    async raw(headers = ""): Promise<readonly [Socket, End]> {
      const socket = connect(server.port, "127.0.0.1").on("error", ignore);
      socket.write(
        "GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n" +
          `Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: ${guestSubprotocol}\r\n${headers}\r\n`,
      );
      return [socket, await next()];
    },
  };
}

function dial(ports: RuntimePorts, url: string, rest: Partial<HubDialOptions> = {}): End {
  const end = new End();
  end.socket = ports.dialHub({ url, authorities: pem("authority"), timeoutMs: 60_000, ...rest }, end);
  assert.equal(end.isClosed, false);
  return end;
}

async function opened(end: End): Promise<End> {
  await until(() => end.opens > 0 || end.isClosed);
  assert.deepEqual(end.reasons, []);
  return end;
}

const endsWith = async (end: End, reason: RegExp): Promise<void> => assert.match(String(await end.reason()), reason);

/** Returns the address of a TCP server that passes the first bytes of each connection to `respond`. */
async function serveTcp(respond: (socket: Socket, head: string) => void): Promise<string> {
  const server = createServer((socket) =>
    socket.on("error", ignore).once("data", (head) => respond(socket, String(head))),
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function checkBackpressure(sender: End, receiver: End): Promise<void> {
  receiver.take = ignore;
  receiver.socket.pause(true);
  sender.socket.send(new Uint8Array(floodBytes));
  await later(100);
  assert.ok(sender.socket.unsentBytes > 0 && sender.drains === 0, "the sender waits");
  assert.ok(receiver.receivedBytes < mebibyte);
  receiver.socket.pause(false);
  await until(() => receiver.receivedBytes === floodBytes && sender.drains > 0);
  assert.equal(sender.socket.unsentBytes, 0);
}

/** Waits for two reports of a message that takes many seconds to arrive. */
async function checkTrickle(link: SlowLink, sender: End, receiver: End, bitsPerSecond = 1_000): Promise<void> {
  link.shape = { ...linkOf(bitsPerSecond), pieceBytes: 50 };
  sender.socket.send(new Uint8Array(8_000));
  await until(() => receiver.chunks.length >= 2);
  assert.equal(receiver.receivedBytes, 0);
}

const streamCases = (ports: RuntimePorts, kind: Kind): Cases => ({
  [`both ends of a ${kind} guest socket report a message that is still arriving`]: async () => {
    const { server, url, next } = await openHub(ports, kind);
    const link = new SlowLink();
    const address = await link.addressOf(server.port, "outside");
    const guest = await opened(dial(ports, url.replace(/127[^/]*/, address)));
    const hub = await next();
    await Promise.all([checkTrickle(link, hub, guest), checkTrickle(link, guest, hub)]);
    link.close();
  },
  [`a ${kind} guest socket carries bytes in order, in chunks that the receiver may free`]: async () => {
    const [guest, hub] = await (await openHub(ports, kind)).pair();
    hub.take = (bytes) => hub.socket.send(new Uint8Array(bytes.buffer.transfer()));
    const sent = [1, 200, 65_536, 65_537, 3, 300_000].map((length) => randomBytes(length).toString("latin1"));
    for (const text of sent) guest.say(text);
    await until(() => guest.receivedBytes >= sent.join("").length);
    assert.ok(guest.text === sent.join(""));
    guest.socket.close();
    assert.deepEqual([await guest.reason(), await hub.reason(), hub.socket.remoteAddress], [null, null, "127.0.0.1"]);
  },
  [`a ${kind} guest socket has backpressure in both directions`]: async () => {
    const [guest, hub] = await (await openHub(ports, kind)).pair();
    await checkBackpressure(hub, guest);
    await checkBackpressure(guest, hub);
  },
  [`a closing server ends a ${kind} guest socket that is paused and has unsent bytes`]: async () => {
    const { server, pair } = await openHub(ports, kind);
    const [guest, hub] = await pair();
    for (const { socket } of [guest, hub]) socket.pause(true);
    hub.socket.send(new Uint8Array(floodBytes));
    await server.close({ noticeMs: 0, graceMs: 600_000 });
    guest.socket.close();
    await guest.reason();
    assert.deepEqual([await hub.reason(), hub.socket.unsentBytes, hub.late], [null, 0, 0]);
  },
});

/** Frames are masked with zeros. */
const ping = "\x89\x81\0\0\0\0p";
const oneByte = "\x82\x81\0\0\0\0x";
const longHead = "\x82\xff\0\0\0\0\0\x01\0\x01\0\0\0\0";

const hubCases = (ports: RuntimePorts): Cases => ({
  "a hub disconnects a guest that sends text or a long message": async () => {
    const { raw } = await openHub(ports, "plain");
    for (const [frames, reason] of [
      [`\x81\x82\0\0\0\0hi${oneByte}`, /found text/],
      [longHead, /payload size/],
    ] as const) {
      const [socket, hub] = await raw();
      socket.write(frames, "latin1");
      await endsWith(hub, reason);
      assert.equal(hub.receivedBytes, 0);
    }
  },
  "a guest's address includes the last entry of X-Forwarded-For if that is an IP address": async () => {
    const { raw } = await openHub(ports, "plain");
    const addresses: string[] = [];
    for (const value of ["x, 192.0.2.7", "2001:db8::1", "192.0.2.7, x"])
      addresses.push((await raw(`X-Forwarded-For: ${value}\r\n`))[1].socket.remoteAddress);
    assert.deepEqual(addresses, ["192.0.2.7 via 127.0.0.1", "2001:db8::1 via 127.0.0.1", "127.0.0.1"]);
  },
  "a hub answers the first and the newest ping of a guest that doesn't read, and ends a flood of pings": async () => {
    const [socket, hub] = await (await openHub(ports, "plain")).raw();
    hub.socket.send(new Uint8Array(floodBytes));
    socket.write((ping + oneByte).repeat(1_999) + ping.replace("p", "q") + oneByte, "latin1");
    await until(() => hub.receivedBytes === 2_000);
    hub.say("end");
    let tail = "";
    socket.on("data", (bytes: Buffer) => {
      tail = (tail + bytes.subarray(-12).toString("latin1")).slice(-12);
    });
    await until(() => tail.endsWith("q"));
    assert.equal(tail, "\0\x8a\x01p\x82\x03end\x8a\x01q");
    socket.write(ping.repeat(2_000), "latin1");
    await endsWith(hub, /without data/);
  },
  "pings don't pass for a message that is still arriving": async () => {
    const { raw } = await openHub(ports, "plain");
    const [pinging, pinged] = await raw();
    const [trickling, trickled] = await raw();
    trickling.write("\x82\xfe\x10\0\0\0\0\0", "latin1");
    while (trickled.chunks.length < 2) {
      pinging.write(ping, "latin1");
      trickling.write("x");
      await later(100);
    }
    assert.equal(pinged.chunks.length, 0);
  },
  "guests count toward the connection limit, but are not evicted as idle or slow": async () => {
    const { pair, url } = await openHub(ports, "plain");
    const idle = await pair();
    const slow = [await pair(), await pair()] as const;
    await Promise.all(slow.map(([guest, hub]) => checkBackpressure(hub, guest)));
    await endsWith(dial(ports, url), /status 503 .*busy/);
    assert.equal(idle[1].isClosed, false);
    idle[1].socket.close();
    await idle[0].reason();
    await until(() => opened(dial(ports, url)).then(Boolean, () => false));
  },
});

const dialCases = (ports: RuntimePorts): Cases => ({
  "a failed dial says whether anything was reached": async () => {
    const { server, url } = await openHub(ports, "plain");
    await server.close({ noticeMs: 0, graceMs: 0 });
    const refused = dial(ports, url);
    await endsWith(refused, /^dial tcp 127.0.0.1:\d+: connect: connection refused$/);
    assert.equal(refused.fault, "no-listener");
    const silent = await serveTcp(ignore);
    const dials = ["ws", "wss"].map((scheme) => dial(ports, `${scheme}://${silent}`, { timeoutMs: 500 }));
    for (const end of dials) await endsWith(end, /^127.* did not respond in time$/);
    for (const end of dials) assert.equal(end.fault, undefined);
    await endsWith(dial(ports, `ws://${await serveTcp((socket) => socket.end())}`), /^127.* closed the connection/);
    await endsWith(dial(ports, "no URL"), /URL/);
  },
  "a dial outlasts its timeout while the handshake is arriving": async () => {
    const { server } = await openHub(ports, "TLS");
    const link = new SlowLink({ ...linkOf(Number.POSITIVE_INFINITY), downBitsPerSecond: 4_000, pieceBytes: 50 });
    await opened(dial(ports, `wss://${await link.addressOf(server.port, "outside")}`, { timeoutMs: 3_000 }));
    link.close();
  },
  "a guest's long message passes a proxy that ends TLS in pieces": async () => {
    const { server, next } = await openHub(ports, "plain");
    const proxy = createTlsServer({ cert: pem("node"), key: pem("node-key") }, (near) =>
      near.on("error", ignore).pipe(connect(server.port, "127.0.0.1").on("error", ignore)).pipe(near),
    );
    await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
    const link = new SlowLink();
    const address = await link.addressOf((proxy.address() as AddressInfo).port, "outside");
    await checkTrickle(link, await opened(dial(ports, `wss://${address}`)), await next(), 8_000);
    link.close();
  },
  "a dial reports an HTTP status with a hint, and follows no redirect": async () => {
    const { url } = await openHub(ports, "plain");
    const address = await serveTcp((socket, head) =>
      socket.write(`HTTP/1.1 ${head.slice(5, 8)} X\r\nLocation: ${url}\r\nContent-Length: 0\r\n\r\n`),
    );
    const hints = { 200: "not a hub", 301: "redirects", 400: "right scheme", 403: "denies", 404: "not a hub" };
    for (const [status, hint] of Object.entries(hints))
      await endsWith(dial(ports, `ws://${address}/${status}`), new RegExp(`^127.* status ${status} .*${hint}`));
  },
  "a dial verifies the hub's certificate": async () => {
    const { url } = await openHub(ports, "TLS");
    for (const authorities of [null, pem("other-authority")])
      await endsWith(dial(ports, url, { authorities }), /^tls: .*unknown authority.*-hub-ca-cert$/);
    await endsWith(dial(ports, (await openHub(ports, "TLS", "expired")).url), /^tls: .*not yet valid$/);
    await endsWith(dial(ports, (await openHub(ports, "TLS", "unnamed")).url), /^tls: failed to verify certificate/);
  },
  "releasing a node's ports closes its hub connections, whether open or not": async () => {
    const owned = new OwnedPorts(ports);
    const { url, pair } = await openHub(owned.ports, "plain");
    const reached = Promise.withResolvers<Socket>();
    const waiting = dial(owned.ports, `ws://${await serveTcp(reached.resolve)}`);
    const silent = await reached.promise;
    const ends = [waiting, ...(await pair()), dial(owned.ports, url)];
    await owned.release(ignore);
    for (const end of [...ends, dial(owned.ports, url)]) assert.equal(await end.reason(), null);
    await until(() => silent.destroyed);
  },
  "a dial honours HTTPS_PROXY and NO_PROXY": async () => {
    const { server, url } = await openHub(ports, "TLS");
    const heads: string[] = [];
    const tunnel = await serveTcp((socket, head) => {
      heads.push(head);
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      socket.pipe(connect(server.port, "127.0.0.1").on("error", ignore)).pipe(socket);
    });
    const dialVia = (proxy: string, rest: Partial<HubDialOptions> = {}): End => {
      process.env.HTTPS_PROXY = `http://ada:secret@${proxy}`;
      return dial(ports, url, rest);
    };
    await opened(dialVia(tunnel));
    assert.match(heads.join(), new RegExp(`^CONNECT 127.0.0.1:${server.port} .*Basic ${btoa("ada:secret")}`, "s"));
    await endsWith(dialVia(tunnel, { authorities: pem("other-authority") }), /^tls: .*-hub-ca-cert$/);
    const denying = await serveTcp((socket) => socket.end("HTTP/1.1 407 Who\r\n\r\n"));
    await endsWith(dialVia(denying), /^dial tcp (?!.*secret).*407/);
    const reached = Promise.withResolvers<Socket>();
    const waiting = dialVia(await serveTcp(reached.resolve), { timeoutMs: 600_000 });
    const silent = await reached.promise;
    waiting.socket.close();
    assert.equal(await waiting.reason(), null);
    // Deno hides its connection to a proxy until the proxy has responded.
    if (!("Deno" in globalThis)) await until(() => silent.destroyed);
    process.env.HTTPS_PROXY = denying;
    await endsWith(dial(ports, url), /407/);
    process.env.NO_PROXY = "127.0.0.1";
    await opened(dialVia(denying));
  },
});

export function guestSocketCases(ports: RuntimePorts): Cases {
  for (const name of Object.keys(process.env)) if (/_proxy$/i.test(name)) delete process.env[name];
  return {
    ...streamCases(ports, "plain"),
    ...streamCases(ports, "TLS"),
    ...streamCases(ports, "bridged"),
    ...hubCases(ports),
    ...dialCases(ports),
  };
}
