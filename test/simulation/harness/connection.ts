import type { DialFault, PeerSocket, PeerSocketEvents } from "../../../src/core/ports/mod.ts";
import { FrameFaults } from "./frame-faults.ts";
import type { Link, PeerPlace, SimulatedNetwork } from "./simulated-network.ts";
import { CongestionWindow } from "./slow-line.ts";

/** One connection between two processes, from the dial to the end at both sides. */
export class Connection {
  readonly dialler: ConnectionEnd;
  readonly acceptor: ConnectionEnd;
  readonly #network: SimulatedNetwork;
  /** Whether a NAT has forgotten it. */
  isUnmapped = false;
  /** A guest's connection, which reports the parts of a piece as empty chunks. */
  isWebSocket = false;
  #usedAtMs: number | null = null;
  #isOpened = false;

  constructor(network: SimulatedNetwork, place: PeerPlace, address: string, events: PeerSocketEvents) {
    this.#network = network;
    this.dialler = new ConnectionEnd(network, this, place, address);
    this.acceptor = new ConnectionEnd(network, this, null, "");
    this.dialler.listen(events);
  }

  get isOpened(): boolean {
    return this.#isOpened;
  }

  /** Accepts the connection. The dialler learns of it at `heardAtMs`. */
  open(place: PeerPlace, diallerAddress: string, heardAtMs: number, heard: () => void): void {
    const { dialler, acceptor } = this;
    this.#isOpened = true;
    acceptor.settle(place, diallerAddress);
    acceptor.join(dialler, heardAtMs);
    acceptor.connected();
    dialler.join(acceptor, heardAtMs);
    dialler.atPlace(heardAtMs, () => {
      if (dialler.isOver) return;
      heard();
      dialler.connected();
    });
  }

  /** Returns whether data that is sent now gets through the link's NAT. */
  passesNat(link: Link): boolean {
    const { nowMs } = this.#network.sim;
    if (nowMs - (this.#usedAtMs ?? nowMs) > link.natIdleMs) this.isUnmapped = true;
    this.#usedAtMs = nowMs;
    return !this.isUnmapped;
  }

  unblocked(link: Link): void {
    this.dialler.unblocked(link);
    this.acceptor.unblocked(link);
  }

  /** Cuts the connection between its ends. */
  cut(reason: string): void {
    this.dialler.break(reason);
    this.acceptor.break(reason);
  }

  /** Closes the end of a process that has ended. */
  endedAt(place: PeerPlace, silently: boolean): void {
    for (const end of [this.dialler, this.acceptor]) if (end.place === place) end.die(silently);
  }

  /** Closes the end of a machine that has restarted. */
  forgottenAt(host: string): void {
    for (const end of [this.dialler, this.acceptor]) if (end.place?.host === host) end.forget();
  }

  /** Called only by its ends. */
  ended(): void {
    if (this.dialler.isOver && (this.acceptor.isOver || !this.#isOpened)) this.#network.closed(this);
  }
}

/** Data in transit: bytes, or the end of the connection with its reason. */
interface Piece {
  readonly bytes: Uint8Array<ArrayBuffer> | null;
  readonly reason: string | null;
  readonly sentMs: number;
}

/** One end: a process's side of the connection, and everything in transit to the other end. */
export class ConnectionEnd implements PeerSocket {
  readonly #network: SimulatedNetwork;
  readonly #connection: Connection;
  #place: PeerPlace | null;
  #remoteAddress: string;
  #events: PeerSocketEvents | null = null;
  /** Null until the connection is accepted. */
  #other: ConnectionEnd | null = null;
  #link: Link | null = null;
  #isConnected = false;
  #isOver = false;
  /** Whether its process or machine is gone. Nothing can answer or be notified then. */
  #isDead = false;
  #isPaused = false;

  // Outgoing data

  /** Loses messages between the process and the system. */
  #faults: FrameFaults | null = null;
  #unsent: Uint8Array<ArrayBuffer>[] = [];
  #unsentBytes = 0;
  /** Whether it has unsent data and has not reported the end of that yet. */
  #isBehind = false;
  /** Bytes that the system has taken and that are not yet known to be received. */
  #inFlightBytes = 0;
  /** Data that the system has taken, and that waits for room in the window of a slow line. */
  readonly #windowed: Piece[] = [];
  readonly #window = new CongestionWindow();
  #onLineBytes = 0;
  #lineFreeMs = 0;
  #lastArrivalMs = 0;
  /** Data held back by a blocked link. */
  #held: Piece[] = [];
  /** Bytes received, but not yet acknowledged because of a blocked link. */
  #unheardBytes = 0;
  #lastProgressMs = 0;
  #isWatched = false;

  // Incoming data

  #kept: Piece[] = [];
  /** The next data arrives in part and is the last. */
  #cutReason: string | null = null;

  constructor(network: SimulatedNetwork, connection: Connection, place: PeerPlace | null, remoteAddress: string) {
    this.#network = network;
    this.#connection = connection;
    this.#place = place;
    this.#remoteAddress = remoteAddress;
  }

  get place(): PeerPlace | null {
    return this.#place;
  }

  get remoteAddress(): string {
    return this.#remoteAddress;
  }

  get unsentBytes(): number {
    return this.#unsentBytes;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** The link for outgoing data. Null until the connection is accepted. */
  get link(): Link | null {
    return this.#link;
  }

  settle(place: PeerPlace, remoteAddress: string): void {
    this.#place = place;
    this.#remoteAddress = remoteAddress;
  }

  listen(events: PeerSocketEvents): void {
    this.#events = events;
    this.#deliver();
  }

  /** Connects the two ends. Nothing arrives before `notBeforeMs`. */
  join(other: ConnectionEnd, notBeforeMs: number): void {
    this.#other = other;
    if (this.#place !== null && other.place !== null)
      this.#link = this.#network.link(this.#place.host, other.place.host);
    this.#lastArrivalMs = notBeforeMs;
  }

  /** Allows sending from now on. */
  connected(): void {
    this.#isConnected = true;
    this.#pump();
  }

  atPlace(timeMs: number, run: () => void): void {
    this.#place?.main.at(timeMs, run);
  }

  // The socket

  send(bytes: Uint8Array<ArrayBuffer>): void {
    if (this.#faults === null) this.#send(bytes);
    else this.#faults.pass(bytes);
  }

  /** Loses some of its messages from now on. */
  loseMessages(): void {
    const { sim, rng } = this.#network;
    this.#faults = new FrameFaults(rng, {
      send: (bytes) => this.#send(bytes),
      after: (delayMs, run) => void sim.after(delayMs, run),
      hit: (name) => sim.coverage.hit(name),
      rates: () => this.#network.frameFaults,
    });
  }

  #send(bytes: Uint8Array<ArrayBuffer>): void {
    if (this.#isOver || bytes.length === 0) return;
    this.#unsent.push(bytes);
    this.#unsentBytes += bytes.length;
    this.#pump();
    this.#network.unsentMost = Math.max(this.#network.unsentMost, this.#unsentBytes);
  }

  pause(on: boolean): void {
    this.#isPaused = on;
    if (!on && this.#kept.length > 0) this.atPlace(this.#network.sim.nowMs, () => this.#deliver());
  }

  close(): void {
    if (this.#isOver) return;
    this.#sendEnd(null);
    this.fail(null);
  }

  // The ends

  /** Ends this side for a reason, without notice to the other. */
  fail(reason: string | null, fault?: DialFault): void {
    if (this.#isOver) return;
    this.#over();
    if (!this.#isDead) this.atPlace(this.#network.sim.nowMs, () => this.#events?.closed(reason, fault));
  }

  /** Cuts the connection. If more data is due soon, it arrives in part. */
  break(reason: string): void {
    if (this.#isOver) return;
    const { sim, rng } = this.#network;
    this.#cutReason = reason;
    this.atPlace(sim.nowMs + rng.random() * rng.pick([0.1, 5, 200]), () => this.fail(reason));
  }

  /** Ends with its process. If the machine goes on, its system closes the connection. */
  die(silently: boolean): void {
    if (this.#isDead) return;
    this.#isDead = true;
    if (silently) this.#windowed.length = 0;
    this.#other?.watch();
    if (this.#isOver) return;
    if (!silently) this.#sendEnd(this.#network.rng.chance(0.5) ? null : "read: connection reset by peer");
    this.#over();
  }

  /** Ends after a restart of its machine, which answers later data with an error. */
  forget(): void {
    const other = this.#other;
    if (other !== null && (other.#inFlightBytes > 0 || other.#held.length > 0)) this.#refuse(other);
  }

  unblocked(link: Link): void {
    const { sim, rng } = this.#network;
    const other = this.#other;
    if (other === null) return;
    if (this.link === link && this.#held.length > 0) {
      // Systems repeat lost data only at intervals.
      this.#lastArrivalMs = Math.max(this.#lastArrivalMs, sim.nowMs + rng.random() * rng.pick([20, 200, 1_000]));
      for (const piece of this.#held.splice(0)) this.#depart(piece);
    }
    if (other.link === link && this.#unheardBytes > 0) this.#heard(this.#unheardBytes);
  }

  /** The other end has received bytes. This end learns of it with the next acknowledgement. */
  taken(bytes: number): void {
    this.#acknowledgeLater(bytes);
    this.#unheardBytes += bytes;
    if ((this.#other?.link?.blocks ?? 0) === 0) this.#heard(this.#unheardBytes);
  }

  /** Gives the connection up after a long time without progress. */
  watch(): void {
    if (this.#isWatched || this.#isOver) return;
    this.#isWatched = true;
    const { sim, tempo } = this.#network;
    const look = (): void => {
      this.#isWatched = false;
      if (this.#isOver || this.#inFlightBytes === 0) return;
      if (sim.nowMs - this.#lastProgressMs >= tempo.givesUpMs) this.fail("read: connection timed out");
      else this.watch();
    };
    sim.at(Math.max(sim.nowMs, this.#lastProgressMs) + tempo.givesUpMs, look);
  }

  #over(): void {
    this.#isOver = true;
    this.#unsent = [];
    this.#unsentBytes = 0;
    this.#kept = [];
    this.#connection.ended();
  }

  // The link

  /** Passes as much to the system as it has room for. */
  #pump(): void {
    const { bufferBytes, splitChance } = this.#network.tempo;
    const { rng, sim } = this.#network;
    while (this.#isConnected && !this.#isOver) {
      const first = this.#unsent[0];
      const room = bufferBytes - this.#inFlightBytes;
      if (first === undefined || room <= 0) break;
      const whole = Math.min(room, first.length, this.link?.line?.shape.pieceBytes ?? room);
      const length = whole > 1 && splitChance > 0 && rng.chance(splitChance) ? rng.within(1, whole - 1) : whole;
      if (length === first.length) this.#unsent.shift();
      else this.#unsent[0] = first.subarray(length);
      this.#unsentBytes -= length;
      if (this.#inFlightBytes === 0) this.#lastProgressMs = sim.nowMs;
      this.#inFlightBytes += length;
      const bytes = length === first.length ? first : first.slice(0, length);
      this.#transmit({ bytes, reason: null, sentMs: sim.nowMs });
    }
    if (this.#unsentBytes > 0) this.#isBehind = true;
    else if (this.#isBehind) {
      this.#isBehind = false;
      this.atPlace(sim.nowMs, () => {
        if (!this.#isOver) this.#events?.drained();
      });
    }
  }

  #sendEnd(reason: string | null): void {
    this.#transmit({ bytes: null, reason, sentMs: this.#network.sim.nowMs });
  }

  #transmit(piece: Piece): void {
    if (this.link?.line == null) this.#depart(piece);
    else {
      this.#windowed.push(piece);
      this.#fillWindow();
    }
  }

  #fillWindow(): void {
    while (this.#onLineBytes < this.#window.bytes) {
      const piece = this.#windowed.shift();
      if (piece === undefined) return;
      this.#onLineBytes += piece.bytes?.length ?? 0;
      this.#depart(piece);
    }
  }

  /** On a slow line, the acknowledgement waits in the queue of the other direction. */
  #acknowledgeLater(bytes: number): void {
    const line = this.link?.line;
    const back = this.#other?.link;
    if (line == null || back == null) return;
    this.#network.sim.after(this.#network.delay(back), () => {
      if (this.#windowed.length > 0) this.#window.acknowledged(bytes, line.shape);
      else if (this.#onLineBytes < this.#window.bytes / 2) this.#window.unused();
      this.#onLineBytes -= bytes;
      this.#fillWindow();
    });
  }

  #depart(piece: Piece): void {
    const network = this.#network;
    const { sim, tempo } = network;
    const other = this.#other;
    const link = this.link;
    if (other === null || link === null) return;
    if (link.blocks > 0 || !this.#connection.passesNat(link)) {
      this.#hold(piece);
      return;
    }
    link.line?.enqueue(piece.bytes?.length ?? 0, sim.nowMs);
    const lineMs = ((piece.bytes?.length ?? 0) * link.slowness) / tempo.bytesPerMs;
    this.#lineFreeMs = Math.max(this.#lineFreeMs, sim.nowMs) + lineMs;
    const arrivalMs = Math.max(this.#lastArrivalMs, this.#lineFreeMs + network.delay(link), link.heldUntilMs);
    this.#lastArrivalMs = arrivalMs;
    const arrive = (): void => {
      network.delayMostMs = Math.max(network.delayMostMs, sim.nowMs - piece.sentMs);
      // The data was in transit when the link was cut, so it must be sent again.
      if (link.blocks > 0) this.#hold(piece);
      else other.#arrived(piece);
    };
    if (other.#isDead) {
      this.watch();
      sim.at(arrivalMs, arrive);
    } else other.atPlace(arrivalMs, arrive);
    if (this.#connection.isWebSocket) other.#trickle(piece, link, arrivalMs);
  }

  /** Reports each second that a piece spends on a slow line. */
  #trickle({ bytes }: Piece, link: Link, arrivalMs: number): void {
    if (bytes === null || link.line === null) return;
    for (let leftMs = 1000; leftMs < bytes.length / link.line.shape.bytesPerMs; leftMs += 1000)
      this.atPlace(arrivalMs - leftMs, () => {
        if (link.blocks === 0 && !this.#isOver && !this.#isPaused) this.#events?.received(new Uint8Array(0));
      });
  }

  #hold(piece: Piece): void {
    this.#held.push(piece);
    this.watch();
  }

  #arrived(piece: Piece): void {
    const sender = this.#other;
    if (this.#isDead) {
      if (sender !== null && !this.#network.isDark(this.#place?.host ?? "")) this.#refuse(sender);
      return;
    }
    if (this.#isOver) return;
    if (this.#cutReason !== null && piece.bytes !== null) {
      const part = piece.bytes.slice(0, this.#network.rng.below(piece.bytes.length));
      if (part.length > 0 && !this.#isPaused && this.#kept.length === 0) this.#events?.received(part);
      this.fail(this.#cutReason);
      return;
    }
    this.#kept.push(piece);
    this.#deliver();
  }

  /** Delivers received data, unless the process has paused it. */
  #deliver(): void {
    while (this.#events !== null && !this.#isOver && !this.#isPaused) {
      const piece = this.#kept.shift();
      if (piece === undefined) return;
      if (piece.bytes === null) this.fail(piece.reason);
      else {
        this.#other?.taken(piece.bytes.length);
        this.#events.received(piece.bytes);
      }
    }
  }

  #heard(bytes: number): void {
    this.#unheardBytes -= bytes;
    this.#inFlightBytes -= bytes;
    const { sim } = this.#network;
    this.#lastProgressMs = sim.nowMs;
    // The rest is sent in an event of its own.
    if (this.#unsentBytes > 0) this.atPlace(sim.nowMs, () => this.#pump());
  }

  #refuse(sender: ConnectionEnd): void {
    const { sim } = this.#network;
    const back = this.link;
    if (back === null || back.blocks > 0) return;
    sender.atPlace(sim.nowMs + this.#network.delay(back), () => sender.fail("read: connection reset by peer"));
  }
}
