import { Reservation } from "../../base/mod.ts";
import { delay } from "../../ports/mod.ts";
import type { Api } from "../http/mod.ts";
import { requestBytesMax } from "./message-limits.ts";
import { protobufToJson, protobufToJsonInPieces } from "./protobuf-decoder.ts";
import { clientMessage } from "./protobuf-schema.ts";

/** Longer messages are decoded in pieces. */
const shortBytesMax = 64 * 1024;
type DecoderApi = Pick<Api, "config" | "bodyMemory">;

/** Converts a client's protobuf messages to JSON, in order. Long messages are decoded incrementally, so that other clients don't wait. */
export class MessageDecoder {
  readonly #api: DecoderApi;
  readonly #decoded: (json: Uint8Array) => void;
  readonly #failed: (error: unknown) => void;
  /** Settles once the queued messages are decoded. Null if there are none. */
  #waiting: Promise<void> | null = null;
  #hasEnded = false;

  /** `decoded` receives each message as JSON, or nothing if the message is malformed. */
  constructor(api: DecoderApi, decoded: (json: Uint8Array) => void, failed: (error: unknown) => void) {
    this.#api = api;
    this.#decoded = decoded;
    this.#failed = failed;
  }

  /** Returns false if there is no memory for a message that has to wait. */
  decode(message: Uint8Array, database: string | null = null): boolean {
    if (this.#waiting === null && message.length <= shortBytesMax) {
      this.#decoded(jsonOf(protobufToJson(clientMessage, message, requestBytesMax)));
      return true;
    }
    const memory = new Reservation(this.#api.bodyMemory, database);
    if (!memory.add(message.length)) return false;
    const turn = this.#decodeAfter(this.#waiting, message)
      .catch(this.#failed)
      .then(() => {
        memory.resize(0);
        if (this.#waiting === turn) this.#waiting = null;
      });
    this.#waiting = turn;
    return true;
  }

  /** Drops the queued messages after the client has disconnected. */
  end(): void {
    this.#hasEnded = true;
  }

  async #decodeAfter(before: Promise<void> | null, message: Uint8Array): Promise<void> {
    const pause = (): Promise<void> => delay(this.#api.config.timers, 0);
    await before;
    // Decoding a message that is one long string never yields by itself.
    if (before !== null && message.length > shortBytesMax) await pause();
    if (this.#hasEnded) return;
    this.#decoded(jsonOf(await protobufToJsonInPieces(clientMessage, message, requestBytesMax, pause)));
  }
}

const jsonOf = (json: ReturnType<typeof protobufToJson>): Uint8Array => (json.ok ? json.value : new Uint8Array(0));
