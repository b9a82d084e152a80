import type { Clock } from "../../ports/mod.ts";
import type { OutboxDisk } from "./outbox-disk.ts";

/** Marks last for over a year, so a birth may be wrong by this much. */
const errorMsMax = 24 * 3_600_000;

/** What both clocks have said at one moment. */
interface Heard {
  readonly hubMs: number;
  readonly deviceMs: number;
}

const estimate = ({ hubMs, deviceMs }: Heard, nowMs: number): number => hubMs + Math.max(0, nowMs - deviceMs);

/** The hub's time, as far as this device can tell, also after a restart without a link. Each new file records it as its birth. */
export class HubTime {
  readonly #disk: OutboxDisk;
  readonly #clock: Clock;
  readonly #path: string;
  #heard: Heard | null = null;

  constructor(disk: OutboxDisk, clock: Clock) {
    this.#disk = disk;
    this.#clock = clock;
    this.#path = `${disk.dir}/hub-time`;
  }

  /** Null if it has never been heard. */
  get nowMs(): number | null {
    return this.#heard === null ? null : estimate(this.#heard, Math.floor(this.#clock.nowMs()));
  }

  async load(): Promise<void> {
    const text = new TextDecoder().decode((await this.#disk.readIfPresent(this.#path)) ?? undefined);
    const [, hubMs, deviceMs] = /^(\d{1,15}) (\d{1,15})$/.exec(text) ?? [];
    if (deviceMs !== undefined) this.#heard = { hubMs: Number(hubMs), deviceMs: Number(deviceMs) };
  }

  /** Stores the time only if it corrects the estimate, which is rare while the device's clock works. */
  async hear(hubMs: number): Promise<void> {
    const { nowMs } = this;
    if (nowMs !== null && Math.abs(nowMs - hubMs) < errorMsMax) return;
    const heard = { hubMs: Math.floor(hubMs), deviceMs: Math.floor(this.#clock.nowMs()) };
    await this.#disk.replace(this.#path, new TextEncoder().encode(`${heard.hubMs} ${heard.deviceMs}`));
    this.#heard = heard;
  }
}
