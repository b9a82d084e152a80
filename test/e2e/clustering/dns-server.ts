/** A name server on a loopback address of its own, for tests. Its responses may not be cached. */
import { createSocket, type Socket } from "node:dgram";

const types = { a: 1, srv: 33 } as const;

export interface ServiceRecord {
  readonly port: number;
  readonly target: string;
}

export class DnsServer {
  readonly address: string;
  /** IPv4 addresses by name. */
  readonly hosts = new Map<string, readonly string[]>();
  readonly services = new Map<string, readonly ServiceRecord[]>();
  readonly #socket: Socket;

  private constructor(address: string, socket: Socket) {
    this.address = address;
    this.#socket = socket;
    socket.on("message", (query, { port, address: from }) => socket.send(this.#answer(query), port, from));
  }

  /** Returns null if this process may not use the port of name servers. */
  static start(address: string): Promise<DnsServer | null> {
    const socket = createSocket("udp4");
    return new Promise((resolve) => {
      socket.once("error", () => resolve(null));
      socket.bind(53, address, () => resolve(new DnsServer(address, socket)));
    });
  }

  close(): void {
    this.#socket.close();
  }

  #answer(query: Buffer): Buffer {
    const labels: string[] = [];
    let at = 12;
    for (let length = query[at++] ?? 0; length > 0; length = query[at++] ?? 0) {
      labels.push(query.toString("latin1", at, at + length).toLowerCase());
      at += length;
    }
    const question = query.subarray(12, at + 4);
    const name = labels.join(".");
    const type = query.readUInt16BE(at);
    const records =
      type === types.a
        ? (this.hosts.get(name) ?? []).map((ip) => Buffer.from(ip.split(".").map(Number)))
        : type === types.srv
          ? (this.services.get(name) ?? []).map(serviceData)
          : [];
    const isKnown = this.hosts.has(name) || this.services.has(name);
    const head = Buffer.alloc(12);
    query.copy(head, 0, 0, 2);
    head.writeUInt16BE(isKnown ? 0x8580 : 0x8583, 2);
    head.writeUInt16BE(1, 4);
    head.writeUInt16BE(records.length, 6);
    return Buffer.concat([head, question, ...records.map((data) => record(type, data))]);
  }
}

/** A record for the name of the question. */
function record(type: number, data: Buffer): Buffer {
  const head = Buffer.from([0xc0, 0x0c, 0, type, 0, 1, 0, 0, 0, 0, 0, 0]);
  head.writeUInt16BE(data.length, 10);
  return Buffer.concat([head, data]);
}

function serviceData({ port, target }: ServiceRecord): Buffer {
  const numbers = Buffer.alloc(6);
  numbers.writeUInt16BE(port, 4);
  const labels = target.split(".").map((label) => Buffer.concat([Buffer.from([label.length]), Buffer.from(label)]));
  return Buffer.concat([numbers, ...labels, Buffer.from([0])]);
}
