/** The commits since the page began to follow changes. */
import { computed, signal } from "@preact/signals";
import { type CommitPart, followError, follower, type Reset } from "../client/stream.ts";
import type { Change } from "../sql/changes.ts";
import { recount, touch } from "./counts.ts";
import { complain } from "./notice.ts";
import { loadSchema, tableNamed } from "./schema.ts";

export interface Commit {
  readonly index: number;
  readonly timeMs: number;
  /** The first changes, up to `changesMax`. */
  readonly changes: readonly Change[];
  readonly changeCount: number;
}

const commitsMax = 300;
const changesMax = 2000;
/** Changes that all kept commits have together. */
const keptChangesMax = 20_000;
/** Commits that come quickly after another are shown together. */
const showEveryMs = 100;

/** The newest comes first. */
export const commits = signal<readonly Commit[]>([]);

/** Time at which the stream last skipped changes. */
export const gapMs = signal<number | null>(null);

export const isFollowing = computed(() => follower.value !== null);

let open: Commit | null = null;
let arrived: Commit[] = [];

function show(): void {
  const names = new Set(arrived.flatMap(({ changes }) => changes.map(({ table }) => table)));
  touch([...names].flatMap((name) => tableNamed(name)?.name ?? []));
  let kept = 0;
  commits.value = [...arrived.reverse(), ...commits.peek()].slice(0, commitsMax).filter(({ changes }) => {
    kept += changes.length;
    return kept <= keptChangesMax;
  });
  arrived = [];
}

function receive(event: CommitPart | Reset): void {
  if (event.type === "reset") {
    gapMs.value = Date.now();
    loadSchema().then(() => recount(), complain);
    return;
  }
  const earlier = open?.index === event.index && (event.row ?? 0) > 0 ? open : null;
  open = {
    index: event.index,
    timeMs: event.commit_timestamp,
    changes: [...(earlier?.changes ?? []), ...event.events].slice(0, changesMax),
    changeCount: (earlier?.changeCount ?? 0) + event.events.length,
  };
  if (event.more) return;
  if (arrived.push(open) === 1) setTimeout(show, showEveryMs);
  open = null;
}

/** Starts or stops following. Nodes record changes meanwhile, which makes their writes dearer. */
export function follow(isOn: boolean): void {
  followError.value = null;
  follower.value = isOn ? receive : null;
}
