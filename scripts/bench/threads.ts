/** `npm run bench -- --threads 0,1,3`: the same loads with different numbers of serving threads. */
import { availableParallelism } from "node:os";
import { drive, type Load } from "./load.ts";
import { insertLoads, readLoads } from "./loads.ts";
import { Bench, type BenchContext, median, type Result } from "./node.ts";
import { doNothing, type Row } from "./yardsticks.ts";

const names = ["read-weak-1", "read-weak-64", "read-linearizable-64", "insert-1", "insert-64", "insert-256"];
/** Each node has so many turns, and the one with the median rate counts. */
const rounds = 3;

/** A node that reports the processor time of its threads, too. */
class ThreadsNode extends Bench {
  readonly threads: number;

  constructor(context: BenchContext, threads: number) {
    super({
      ...context,
      folder: `${context.folder}/${threads}`,
      flags: [...context.flags, `-http-threads=${threads}`],
    });
    this.threads = threads;
  }

  override async load(name: string, given: Omit<Load, "seconds">): Promise<Result> {
    const load = { ...given, under: this.context.loadUnder ?? [] };
    await drive(await this.url(), { ...load, seconds: 1 });
    const server = await this.server();
    const before = server?.threadTimesMs() ?? new Map<number, number>();
    const result = await super.load(name, load);
    const spentMs = [...(server?.threadTimesMs() ?? [])].map(([thread, ms]) => ms - (before.get(thread) ?? 0));
    const requests = result.value * this.context.seconds;
    const { diskBytes, ...shown } = result;
    return {
      ...shown,
      mainMicros: ((spentMs[0] ?? 0) * 1000) / requests,
      ...(load.clients > 1 && { computedLimit: (requests * 1000) / Math.max(...spentMs) }),
    };
  }
}

/** Nodes that differ in their number of serving threads. All run at the same time, and one is under load. */
export class ThreadsBench {
  readonly context: BenchContext;
  readonly nodes: readonly ThreadsNode[];

  /** `isPinned`: the load has the last core for itself, and the nodes the others. */
  constructor(context: BenchContext, counts: readonly number[], isPinned: boolean) {
    const last = availableParallelism() - 1;
    const pins = { under: ["taskset", "-c", `0-${last - 1}`], loadUnder: ["taskset", "-c", `${last}`] };
    this.context = isPinned ? { ...context, ...pins } : context;
    this.nodes = counts.map((threads) => new ThreadsNode(this.context, threads));
  }

  async end(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.end()));
  }
}

export const threadRows: readonly Row<ThreadsBench>[] = [...readLoads, ...insertLoads]
  .filter(({ name }) => names.includes(name))
  .map(({ name, run }) => ({
    name,
    needs: "process",
    async run({ context, nodes }) {
      const limit = await doNothing(context, Number(/\d+$/.exec(name)?.[0]));
      const turns = new Map(nodes.map((node): [ThreadsNode, Result[]] => [node, []]));
      for (let round = 0; round < rounds; round++)
        for (const node of round % 2 === 0 ? nodes : nodes.toReversed())
          turns
            .get(node)
            ?.push(await run(node, `${name}, ${node.threads} ${node.threads === 1 ? "thread" : "threads"}`));
      return [...turns.values()].flatMap((results) => {
        const rate = median(results.map(({ value }) => value));
        const result = results.find(({ value }) => value === rate);
        return result === undefined ? [] : [{ ...result, doNothing: limit.value }];
      });
    },
  }));
