import type { ConnectionInfo, Timers } from "../ports/mod.ts";
import type { ClusterReports, EventsCall, EventsReply } from "../service/mod.ts";
import type { EventStreams } from "./event-streams.ts";
import { encodeEvent } from "./event-text.ts";

const intervalMs = 1_000;
const encoder = new TextEncoder();

/** Streams of `/cluster`. All clients share one poll of the members per second, and a slow client skips old reports. */
export class ClusterStreams {
  readonly #reports: ClusterReports;
  readonly #timers: Timers;
  readonly #streams: EventStreams;
  /** One callback per client, which sends it the report. */
  readonly #clients = new Set<() => void>();
  #isAsking = false;

  constructor(reports: ClusterReports, timers: Timers, streams: EventStreams) {
    this.#reports = reports;
    this.#timers = timers;
    this.#streams = streams;
    reports.onEvent(() => this.#send());
  }

  async open({ format, isAllowed }: EventsCall, connection: ConnectionInfo): Promise<EventsReply> {
    await this.#reports.refresh();
    const refusal = this.#streams.refusal();
    if (refusal !== null) return this.#streams.refuse(format, refusal);
    let isDue = true;
    const send = (): void => {
      isDue = true;
      stream.wake();
    };
    const stream = this.#streams.open(format, {
      next: () => {
        if (!isDue) return null;
        isDue = false;
        return encodeEvent(format, {
          type: "cluster",
          id: null,
          data: encoder.encode(JSON.stringify(this.#reports.report())),
        });
      },
      position: () => null,
      isAllowed,
      isGone: () => connection.isClosed(),
      closed: () => this.#clients.delete(send),
    });
    this.#clients.add(send);
    if (!this.#isAsking) this.#askLater();
    return { type: "stream", body: stream.body };
  }

  #askLater(): void {
    this.#isAsking = true;
    this.#timers.after(intervalMs, () => {
      this.#isAsking = false;
      if (this.#clients.size === 0) return;
      this.#askLater();
      void this.#reports.refresh().then(() => this.#send());
    });
  }

  #send(): void {
    for (const send of this.#clients) send();
  }
}
