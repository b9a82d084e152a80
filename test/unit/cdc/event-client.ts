import type { VirtualTime } from "./virtual-time.ts";

/** A client of a stream of events. It reads as fast as it can, once it has begun. */
export class EventClient<Event> {
  readonly events: Event[] = [];
  text = "";
  isEnded = false;
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  readonly #time: VirtualTime;

  constructor(body: ReadableStream<Uint8Array>, time: VirtualTime) {
    this.#reader = body.getReader();
    this.#time = time;
  }

  /** Returns all events that arrive within this time. */
  async read(ms = 0): Promise<readonly Event[]> {
    if (this.#isReading) await this.#time.pass(ms);
    else {
      this.#isReading = true;
      this.#take();
      await this.#time.pass(ms);
    }
    return this.events.splice(0);
  }

  #isReading = false;

  /** Reads a single chunk, and returns its events. */
  async readOnce(): Promise<readonly Event[]> {
    const taking = this.#takeOnce();
    await this.#time.pass(0);
    await taking;
    return this.events.splice(0);
  }

  async #take(): Promise<void> {
    while (!this.isEnded) await this.#takeOnce();
  }

  async #takeOnce(): Promise<void> {
    const { value, done } = await this.#reader.read();
    this.isEnded = done;
    const text = new TextDecoder().decode(value);
    this.text += text;
    if (text.startsWith("{"))
      this.events.push(
        ...text
          .trimEnd()
          .split("\n")
          .map((line) => JSON.parse(line)),
      );
  }

  leave(): Promise<void> {
    return this.#reader.cancel();
  }
}
