import { andThen, isPromise } from "../../base/mod.ts";
import { type ClientMessage, type Pause, readMessage } from "./client-message.ts";
import { requestBytesMax } from "./message-limits.ts";
import { protobufToJson, protobufToJsonInPieces } from "./protobuf-decoder.ts";
import { clientMessage } from "./protobuf-schema.ts";

/** Longer protobuf messages are converted in pieces. */
const shortBytesMax = 64 * 1024;

interface DecoderEvents {
  /** `message` is null if it is malformed. */
  decoded(message: ClientMessage | null): void;
  failed(error: unknown): void;
  /** Tells when further messages would have to wait, and when they no longer would. */
  busy(isBusy: boolean): void;
}

/** Decodes a client's messages in order. Long messages are decoded incrementally, so that other clients don't wait. */
export class MessageDecoder {
  readonly #isProtobuf: boolean;
  readonly #pause: Pause;
  readonly #events: DecoderEvents;
  /** Settles once the queued messages are decoded. Null if there are none. */
  #waiting: Promise<void> | null = null;
  #hasEnded = false;

  constructor(isProtobuf: boolean, pause: Pause, events: DecoderEvents) {
    this.#isProtobuf = isProtobuf;
    this.#pause = pause;
    this.#events = events;
  }

  /** Returns a promise, which never rejects, unless the message has been decoded at once. */
  decode(message: Uint8Array): void | Promise<void> {
    const before = this.#waiting;
    const decoding = before === null ? this.#decodeNow(message) : this.#decodeAfter(before, message);
    if (!isPromise(decoding)) return;
    const turn = decoding.catch(this.#events.failed).then(() => {
      if (this.#waiting !== turn) return;
      this.#waiting = null;
      this.#events.busy(false);
    });
    this.#waiting = turn;
    if (before === null) this.#events.busy(true);
    return turn;
  }

  /** Drops the queued messages after the client has disconnected. */
  end(): void {
    this.#hasEnded = true;
  }

  async #decodeAfter(before: Promise<void>, message: Uint8Array): Promise<void> {
    await before;
    if (!this.#hasEnded) await this.#decodeNow(message);
  }

  #decodeNow(message: Uint8Array): void | Promise<void> {
    const read = andThen(this.#jsonOf(message), (json) => readMessage(json, this.#pause));
    return andThen(read, (decoded) => (this.#hasEnded ? undefined : this.#events.decoded(decoded)));
  }

  #jsonOf(message: Uint8Array): Uint8Array | Promise<Uint8Array> {
    if (!this.#isProtobuf) return message;
    if (message.length <= shortBytesMax) return orEmpty(protobufToJson(clientMessage, message, requestBytesMax));
    return protobufToJsonInPieces(clientMessage, message, requestBytesMax, this.#pause).then(orEmpty);
  }
}

const orEmpty = (json: ReturnType<typeof protobufToJson>): Uint8Array => (json.ok ? json.value : new Uint8Array(0));
