import { strict as assert } from "node:assert";
import { connect, createServer } from "node:net";
import tls from "node:tls";
import type { Peers, PeerTls } from "../../../src/core/ports/mod.ts";
import { pem } from "../../support/pem.ts";
import { connected, dial, type End, Gate, later, until } from "./peer-ends.ts";
import { streamCases } from "./peers-stream-cases.ts";
import type { Cases } from "./verdicts.ts";

/** Returns settings with a certificate of the fixtures and the tests' authority. Clients are not checked. */
const tlsOf = (name: string, rest: Partial<PeerTls> = {}): PeerTls => ({
  cert: pem(name),
  key: pem(`${name}-key`),
  authorities: pem("authority"),
  trustsAnyServer: false,
  serverName: null,
  verifiesClients: false,
  commonName: null,
  ...rest,
});

const unverified = "tls: failed to verify certificate: x509:";
const unknownAuthority = `${unverified} certificate signed by unknown authority`;
const notOurs = "tls: first record does not look like a TLS handshake";

/** Sends raw bytes to a port and reads until it is closed. */
function plainly(port: number, text: string): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => socket.write(text));
    socket.on("data", () => undefined);
    socket.on("error", () => undefined);
    socket.on("close", () => resolve());
  });
}

/** Connects with `node:tls`. Resolves to the server's common name, or to the error's code. */
function foreign(port: number, options: tls.ConnectionOptions): Promise<string> {
  return new Promise((resolve) => {
    const socket = tls.connect({ host: "127.0.0.1", port, ca: pem("authority"), ...options });
    socket.on("secureConnect", () => socket.write("hello"));
    socket.on("data", () => {
      resolve(String(socket.getPeerCertificate().subject.CN));
      socket.destroy();
    });
    socket.on("error", (error) => resolve("code" in error ? String(error.code) : error.message));
    socket.on("close", () => resolve("closed"));
  });
}

const echo = (end: End): void => {
  end.take = (bytes) => end.socket.send(bytes);
};

export function peersTlsCases(peers: Peers): Cases {
  /** Dials and sends data. Resolves to null if the data comes back, otherwise to the reason. */
  const outcome = async (gate: Gate, dialling: PeerTls, host = "127.0.0.1"): Promise<string | null> => {
    const end = dial(peers, gate.port, dialling, { host });
    end.say("ping");
    await until(() => end.isClosed || end.receivedBytes === 4);
    const reason = end.isClosed ? (end.reasons[0] ?? "closed without a word") : null;
    end.socket.close();
    await end.reason();
    assert.deepEqual([end.late, end.reasons.length], [0, 1]);
    return reason;
  };
  const gateOf = (accepting: PeerTls): Promise<Gate> => Gate.open(peers, accepting, "127.0.0.1", echo);
  /** Reasons of a rejected client: it gets an alert, or only the end of the connection. */
  const cut = /^remote error: tls: |^closed without a word$|connection reset by peer$|broken pipe$/;

  return {
    ...streamCases(peers, tlsOf("node")),
    "a dialling peer accepts only a server certificate from one of its configured CAs": async () => {
      const gate = await gateOf(tlsOf("node"));
      assert.equal(await outcome(gate, tlsOf("node")), null);
      assert.equal(await outcome(gate, tlsOf("node"), "localhost"), null);
      assert.equal(await outcome(gate, tlsOf("node", { authorities: pem("other-authority") })), unknownAuthority);
      assert.equal(await outcome(gate, tlsOf("node", { authorities: null })), unknownAuthority);
      const both = pem("other-authority") + pem("authority");
      assert.equal(await outcome(gate, tlsOf("node", { authorities: both })), null);
      gate.close();
    },
    "a dialling peer verifies the host name or IP address in the server certificate": async () => {
      const gate = await gateOf(tlsOf("node"));
      assert.equal(await outcome(gate, tlsOf("node", { serverName: "node.test" })), null);
      assert.equal(await outcome(gate, tlsOf("node", { serverName: "127.0.0.1" }), "localhost"), null);
      const wrongName = await outcome(gate, tlsOf("node", { serverName: "wrong.test" }));
      assert.equal(wrongName, `${unverified} certificate is valid for localhost, node.test, not wrong.test`);
      const wrongAddress = await outcome(gate, tlsOf("node", { serverName: "10.0.0.1" }));
      assert.equal(wrongAddress, `${unverified} certificate is valid for 127.0.0.1, not 10.0.0.1`);
      await until(() => gate.refused.length === 2 || gate.ends.length === 4);
      gate.close();
    },
    "a dialling peer rejects a server certificate that has expired or has no SAN": async () => {
      const unnamed = await gateOf(tlsOf("unnamed"));
      const legacy = `${unverified} certificate relies on legacy Common Name field, use SANs instead`;
      assert.equal(await outcome(unnamed, tlsOf("node"), "localhost"), legacy);
      unnamed.close();
      const expired = await gateOf(tlsOf("expired"));
      assert.equal(await outcome(expired, tlsOf("node")), `${unverified} certificate has expired or is not yet valid`);
      expired.close();
    },
    "a dialling peer with trustsAnyServer accepts any server certificate": async () => {
      for (const name of ["node", "unnamed", "expired", "stranger"]) {
        const gate = await gateOf(tlsOf(name));
        const trusting = tlsOf("node", { trustsAnyServer: true, serverName: "wrong.test", authorities: null });
        assert.equal(await outcome(gate, trusting), null, name);
        gate.close();
      }
    },
    "a peer listener that verifies clients rejects untrusted, expired and missing certificates": async () => {
      const gate = await gateOf(tlsOf("node", { verifiesClients: true }));
      assert.equal(await outcome(gate, tlsOf("node")), null);
      assert.equal(await outcome(gate, tlsOf("renewed")), null);
      assert.equal(gate.refused.length, 0);
      assert.match((await outcome(gate, tlsOf("stranger"))) ?? "", cut);
      await until(() => gate.refused.length === 1);
      assert.match((await outcome(gate, tlsOf("expired"))) ?? "", cut);
      await until(() => gate.refused.length === 2);
      assert.notEqual(await foreign(gate.port, {}), "node-1");
      await until(() => gate.refused.length === 3);
      assert.deepEqual(
        gate.refused.map(({ reason }) => reason),
        [
          unknownAuthority,
          `${unverified} certificate has expired or is not yet valid`,
          "tls: client didn't provide a certificate",
        ],
      );
      for (const { remote } of gate.refused) assert.match(remote, /^127\.0\.0\.1:\d{4,5}$/);
      assert.equal(gate.ends.length, 2);
      gate.close();
    },
    "a peer listener without configured CAs rejects a client certificate from a private CA": async () => {
      const gate = await gateOf(tlsOf("node", { verifiesClients: true, authorities: null }));
      assert.match((await outcome(gate, tlsOf("node"))) ?? "", cut);
      assert.equal(await gate.refusal(), unknownAuthority);
      assert.equal(gate.ends.length, 0);
      gate.close();
    },
    "a peer listener rejects a client certificate with the wrong common name": async () => {
      const gate = await gateOf(tlsOf("node", { verifiesClients: true, commonName: "node-2" }));
      assert.equal(await outcome(gate, tlsOf("renewed")), null);
      assert.match((await outcome(gate, tlsOf("node"))) ?? "", cut);
      assert.equal(await gate.refusal(), 'client did not provide any valid certificate that matches CN "node-2"');
      assert.match(gate.refused[0]?.remote ?? "", /^127\.0\.0\.1:\d{4,5}$/);
      assert.equal(gate.ends.length, 1);
      gate.close();
    },
    "a peer listener without client verification needs no certificate, but requires TLS 1.2 or newer": async () => {
      const gate = await gateOf(tlsOf("node"));
      assert.equal(await foreign(gate.port, {}), "node-1");
      assert.equal(await foreign(gate.port, { maxVersion: "TLSv1.2" }), "node-1");
      assert.notEqual(await foreign(gate.port, { minVersion: "TLSv1", maxVersion: "TLSv1.1" }), "node-1");
      gate.close();
    },
    "a TLS peer listener rejects plaintext and HTTP, and serves the next client": async () => {
      const gate = await gateOf(tlsOf("node", { verifiesClients: true }));
      for (const text of ["QUOLITE/1\r\n\r\n", "GET / HTTP/1.1\r\nHost: x\r\n\r\n", "\0".repeat(500), "\x16\x03\x01"]) {
        const count = gate.refused.length;
        if (text.length === 3)
          connect(gate.port, "127.0.0.1")
            .on("error", () => undefined)
            .end(text);
        else await plainly(gate.port, text);
        await until(() => gate.refused.length > count);
      }
      assert.deepEqual(
        gate.refused.map(({ reason }) => reason),
        [notOurs, notOurs, notOurs, "EOF"],
      );
      for (const { remote } of gate.refused) assert.match(remote, /^127\.0\.0\.1:\d{4,5}$/);
      assert.equal(await outcome(gate, tlsOf("node")), null);
      gate.close();
    },
    "a plaintext connection to a TLS peer port receives at most a TLS alert": async () => {
      const gate = await gateOf(tlsOf("node"));
      const end = dial(peers, gate.port, null);
      end.say("QUOLITE/1\r\n\r\n and more");
      await end.reason();
      assert.ok(end.text === "" || end.text.startsWith("\x15\x03"), JSON.stringify(end.text));
      gate.close();
    },
    "dialling a plaintext port with TLS fails with a handshake error": async () => {
      const gate = await Gate.open(peers, null, "127.0.0.1", (end) => {
        end.take = () => end.say("HTTP/1.1 400 Bad Request\r\n\r\n");
      });
      assert.equal(await dial(peers, gate.port, tlsOf("node")).reason(), notOurs);
      gate.close();
      const cutting = await Gate.open(peers, null, "127.0.0.1", (end) => {
        end.take = () => end.socket.close();
      });
      assert.equal(await dial(peers, cutting.port, tlsOf("node")).reason(), "EOF");
      cutting.close();
    },
    "dialling with TLS times out if the server never completes the handshake": async () => {
      const server = createServer();
      await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
      const address = server.address();
      const port = typeof address === "object" && address !== null ? address.port : 0;
      const end = dial(peers, port, tlsOf("node"), { timeoutMs: 200 });
      assert.equal(await end.reason(), `dial tcp 127.0.0.1:${port}: i/o timeout`);
      await later(50);
      assert.deepEqual([end.opens, end.late], [0, 0]);
      assert.equal(await dial(peers, 1, tlsOf("node")).reason(), "dial tcp 127.0.0.1:1: connect: connection refused");
      server.close();
    },
    "a renewed peer certificate applies to new connections, and existing connections keep working": async () => {
      const gate = await gateOf(tlsOf("node", { verifiesClients: true }));
      const [old] = await connected(peers, gate, tlsOf("node"));
      assert.equal(await foreign(gate.port, { cert: pem("node"), key: pem("node-key") }), "node-1");
      gate.listener.renewTls(tlsOf("renewed", { verifiesClients: true, commonName: "node-2" }));
      assert.equal(await foreign(gate.port, { cert: pem("renewed"), key: pem("renewed-key") }), "node-2");
      assert.match((await outcome(gate, tlsOf("node"))) ?? "", cut);
      assert.equal(await outcome(gate, tlsOf("renewed")), null);
      old.say("still here");
      await until(() => old.receivedBytes === 10);
      gate.close();
    },
    "an invalid certificate or key is rejected, and the peer listener keeps its current pair": async () => {
      const gate = await gateOf(tlsOf("node"));
      const broken: readonly (readonly [Partial<PeerTls>, string])[] = [
        [{ key: pem("renewed-key") }, "tls: private key does not match public key"],
        [{ cert: "nothing" }, "tls: failed to find any PEM data in certificate input"],
        [{ key: "" }, "tls: failed to find any PEM data in key input"],
        [{ key: pem("node-key").replace(/\n.{9}/, "\n") }, "tls: failed to parse private key"],
        [{ cert: pem("node").replace(/\n.{9}/, "\n") }, "x509: malformed certificate"],
      ];
      for (const [rest, message] of broken) {
        assert.throws(() => gate.listener.renewTls(tlsOf("node", rest)), { message });
        assert.equal(await dial(peers, gate.port, tlsOf("node", rest)).reason(), message);
        const listening = peers.listen(
          { host: "127.0.0.1", port: 0, tls: tlsOf("node", rest) },
          () => assert.fail(),
          assert.fail,
        );
        await assert.rejects(listening, { message: `listen tcp 127.0.0.1:0: ${message}` });
      }
      assert.equal(await outcome(gate, tlsOf("node")), null);
      gate.close();
    },
  };
}
