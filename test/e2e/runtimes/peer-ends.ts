import type {
  DialFault,
  PeerDialOptions,
  PeerListener,
  PeerSocket,
  PeerSocketEvents,
  Peers,
  PeerTls,
} from "../../../src/core/ports/mod.ts";

export const later = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));

/** Waits until a condition holds. The case's time limit ends the wait otherwise. */
export async function until(isSo: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isSo())) await later(2);
}

/** One end of a connection, and its events. */
export class End implements PeerSocketEvents {
  readonly reasons: (string | null)[] = [];
  readonly chunks: Uint8Array<ArrayBuffer>[] = [];
  receivedBytes = 0;
  drains = 0;
  opens = 0;
  /** Number of events after `closed`. */
  late = 0;
  /** Whether the machine has refused the connection. */
  fault: DialFault | undefined;
  /** Receives data instead of `chunks`. */
  take: ((bytes: Uint8Array<ArrayBuffer>) => void) | null = null;
  onDrained = (): void => undefined;
  #socket: PeerSocket | null = null;

  get socket(): PeerSocket {
    if (this.#socket === null) throw new Error("no socket yet");
    return this.#socket;
  }

  set socket(socket: PeerSocket) {
    this.#socket = socket;
  }

  get isClosed(): boolean {
    return this.reasons.length > 0;
  }

  get text(): string {
    return Buffer.concat(this.chunks).toString("latin1");
  }

  opened(): void {
    this.#count();
    this.opens++;
  }

  received(bytes: Uint8Array<ArrayBuffer>): void {
    this.#count();
    this.receivedBytes += bytes.length;
    if (this.take === null) this.chunks.push(bytes);
    else this.take(bytes);
  }

  drained(): void {
    this.#count();
    this.drains++;
    this.onDrained();
  }

  closed(reason: string | null, fault?: DialFault): void {
    this.#count();
    this.fault = fault;
    this.reasons.push(reason);
  }

  say(text: string): void {
    this.socket.send(new Uint8Array(Buffer.from(text, "latin1")));
  }

  /** Waits for the end of the connection, and returns the reason. */
  async reason(): Promise<string | null> {
    await until(() => this.isClosed);
    return this.reasons[0] ?? null;
  }

  #count(): void {
    if (this.isClosed) this.late++;
  }
}

/** A listener with the connections that it has accepted and refused. */
export class Gate {
  readonly ends: End[] = [];
  readonly refused: { readonly remote: string; readonly reason: string }[] = [];
  readonly listener: PeerListener;

  private constructor(listener: PeerListener) {
    this.listener = listener;
  }

  static async open(peers: Peers, tls: PeerTls | null, host = "127.0.0.1", onEnd = (_: End): void => undefined) {
    let gate: Gate | null = null;
    const listener = await peers.listen(
      { host, port: 0, tls },
      (socket) => {
        const end = new End();
        end.socket = socket;
        gate?.ends.push(end);
        onEnd(end);
        return end;
      },
      (remote, reason) => gate?.refused.push({ remote, reason }),
    );
    gate = new Gate(listener);
    return gate;
  }

  get port(): number {
    return this.listener.port;
  }

  async end(number: number): Promise<End> {
    await until(() => this.ends.length > number);
    return this.ends[number] ?? new End();
  }

  async refusal(): Promise<string> {
    await until(() => this.refused.length > 0);
    return this.refused[0]?.reason ?? "";
  }

  close(): void {
    this.listener.close();
    for (const end of this.ends) end.socket.close();
  }
}

export function dial(peers: Peers, port: number, tls: PeerTls | null, rest: Partial<PeerDialOptions> = {}): End {
  const end = new End();
  end.socket = peers.dial({ host: "127.0.0.1", port, timeoutMs: 60_000, tls, ...rest }, end);
  return end;
}

/** Opens a connection and returns both ends. */
export async function connected(peers: Peers, gate: Gate, tls: PeerTls | null): Promise<readonly [End, End]> {
  const number = gate.ends.length;
  const dialled = dial(peers, gate.port, tls);
  await until(() => dialled.opens > 0 || dialled.isClosed);
  if (dialled.isClosed) throw new Error(`not connected: ${dialled.reasons[0]}`);
  return [dialled, await gate.end(number)];
}
