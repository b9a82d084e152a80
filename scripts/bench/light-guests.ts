/** A child process of the benchmarks `guests` and `tenant-guests`, with many guests that speak the real protocol but store nothing. */
import { setTimeout as pause } from "node:timers/promises";
import { gunzipSync } from "node:zlib";
import { build, createHasher, logIndex, present, term } from "../../src/core/base/mod.ts";
import { beginsAsGzip } from "../../src/core/base/streams/mod.ts";
import { decodeConfiguration } from "../../src/core/cluster/replication/mod.ts";
import { lastOf, type Snapshot } from "../../src/core/consensus/raft/mod.ts";
import { redialDelayMs } from "../../src/core/edge/device/redial.ts";
import { HubConnection } from "../../src/core/peers/transport/mod.ts";
import { abilities, type GuestPosition } from "../../src/core/peers/wire/mod.ts";
import { decodeWireHeader, verifyWireEntry } from "../../src/core/storage/log/mod.ts";
import { pageHash, pagesPerChunk } from "../../src/core/storage/pages/mod.ts";
import { ports } from "../../src/runtime/node/ports.ts";

/** All guests begin at the first URL, and choose at random after a failure, as a load balancer would. */
export interface FleetOrder {
  readonly urls: readonly string[];
  readonly secrets: readonly string[];
  /** Takes each snapshot without asking for its pages. */
  readonly skipsPages?: boolean;
}

/** Totals for all guests, which are the answer to the message `count`. */
export interface FleetCounts {
  copies: number;
  entryBytes: number;
}

/** Sent whenever the last guest has got another entry. */
export interface FleetReport {
  readonly index: number;
  readonly unixMs: number;
}

const hasher = await createHasher();
const limit = { timeoutMs: 300_000 };
const counts: FleetCounts = { copies: 0, entryBytes: 0 };
/** The checksum after an entry of the hub's own log, so that only the first guest to get that entry has to decode it. */
const checksums = new Map<number, bigint>();

function checksumAfter(body: Uint8Array, before: bigint): bigint {
  const bytes = beginsAsGzip(body) ? new Uint8Array(gunzipSync(body)) : body;
  let checksum = before;
  for (let at = 0; at < bytes.length; at += present(decodeWireHeader(bytes, at, hasher), "an entry").bytes) {
    const entry = verifyWireEntry(bytes, at, hasher, (pgno, page) => pageHash(hasher, pgno, page));
    if ("pages" in entry) checksum = entry.pages.checksum || checksum;
  }
  return checksum;
}

/** Downloads every page. Returns what the copy changes in the guest's position, which is nothing if it fails. */
async function copy(
  hub: HubConnection,
  { index, term }: Snapshot,
  skipsPages: boolean,
): Promise<Partial<GuestPosition>> {
  const described = await hub.call("snapshot-describe", { index, term }, limit);
  if (described.type !== "answered") return {};
  const { pageCount, pageSize, checksum, membership } = described.value;
  for (let first = 1; first <= pageCount && !skipsPages; first += pagesPerChunk(pageSize)) {
    const chunk = await hub.call("snapshot-ask", { index, ask: { first, hashes: new BigUint64Array(0) } }, limit);
    if (chunk.type !== "answered") return {};
  }
  counts.copies++;
  const stored = decodeConfiguration(present(membership, "a snapshot names the members").body);
  return { index, term, checksum, clusterId: stored.ok ? stored.value.clusterId : null };
}

class LightGuest {
  position: GuestPosition = {
    clusterId: null,
    currentTerm: term(0),
    index: logIndex(0),
    term: term(0),
    checksum: 0n,
    state: "ready",
  };
  #spreadMs = 0;

  async run(secret: string, { urls, skipsPages = false }: FleetOrder): Promise<never> {
    for (let [url = ""] = urls; ; url = urls[Math.floor(Math.random() * urls.length)] ?? "") {
      const hub = new HubConnection(
        { ...ports, hasher },
        {
          hello: { secret, version: build.version, abilities },
          dial: (events) => ports.dialHub({ url, authorities: null, timeoutMs: 15_000 }, events),
          arriving: () => {},
          ended: () => {},
        },
      );
      await hub.call("follow", { ...this.position, state: "busy" }, limit);
      while (await this.#follow(hub, skipsPages));
      hub.close("it has failed");
      // A load balancer would have tried another node at once.
      if (hub.ending?.reason.startsWith("dial tcp") === true) continue;
      await pause(redialDelayMs({ type: "broken", durationMs: 0, spreadMs: this.#spreadMs }, Math.random()));
    }
  }

  /** Returns whether the hub has answered. */
  async #follow(hub: HubConnection, skipsPages: boolean): Promise<boolean> {
    const result = await hub.call("follow", this.position, limit);
    if (result.type !== "answered") return false;
    const { news, term: currentTerm, isOtherHistory, redialSpreadMs } = result.value;
    if (isOtherHistory) throw new Error(`the hub denies entry ${this.position.index}`);
    this.#spreadMs = redialSpreadMs;
    if (news.type === "snapshot") this.position = { ...this.position, ...(await copy(hub, news.snapshot, skipsPages)) };
    if (news.type !== "entries" || !(result.body instanceof Uint8Array)) return true;
    const index = lastOf(news.entries);
    const checksum = checksums.get(index) ?? checksumAfter(result.body, this.position.checksum);
    if (result.value.hub === undefined) checksums.set(index, checksum);
    counts.entryBytes += result.body.length;
    this.position = {
      ...this.position,
      currentTerm,
      index,
      checksum,
      term: news.entries.runs.at(-1)?.term ?? currentTerm,
    };
    return true;
  }
}

process.on("disconnect", () => process.exit());
process.on("message", (message) => message === "count" && process.send?.(counts));
process.once("message", (order: FleetOrder) => {
  const guests = order.secrets.map((secret) => {
    const guest = new LightGuest();
    void guest.run(secret, order);
    return guest;
  });
  let reported = 0;
  setInterval(() => {
    const index = Math.min(...guests.map(({ position }) => position.index));
    if (index > reported) process.send?.({ index, unixMs: Date.now() } satisfies FleetReport);
    reported = index;
  }, 20);
});
