import type { MemberProcess } from "../../support/cluster-process.ts";

interface RowEvent {
  readonly op: string;
  readonly after?: { readonly id: number };
}

interface ChangeEvent {
  readonly type: string;
  readonly id?: string;
  readonly index: number;
  readonly reason?: string;
  readonly events?: readonly RowEvent[];
}

/** A client of `/db/changes` that goes on at another node when its node is gone. */
export class ChangeFollower {
  readonly events: ChangeEvent[] = [];
  /** Number of streams so far. */
  streams = 0;
  readonly #nodes: () => readonly MemberProcess[];
  readonly #ending = new AbortController();
  #lastId = "";

  /** `nodes`: those that may be asked now. */
  constructor(nodes: () => readonly MemberProcess[]) {
    this.#nodes = nodes;
    void this.#run();
  }

  /** IDs of the inserted rows, in order. */
  get inserted(): readonly number[] {
    return this.events.flatMap(({ events = [] }) => events.flatMap(({ after }) => after?.id ?? []));
  }

  end(): void {
    this.#ending.abort();
  }

  async #run(): Promise<void> {
    const { signal } = this.#ending;
    while (!signal.aborted) {
      const nodes = this.#nodes();
      const node = nodes[this.streams % nodes.length];
      if (node !== undefined) await this.#follow(node, signal).catch(() => undefined);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  async #follow({ url }: MemberProcess, signal: AbortSignal): Promise<void> {
    const headers = { Accept: "application/x-ndjson", "Last-Event-ID": this.#lastId };
    const response = await fetch(`${url}/db/changes?tables=foo`, { headers, signal });
    if (!response.ok || response.body === null) return;
    this.streams++;
    let rest = "";
    for await (const text of response.body.pipeThrough(new TextDecoderStream())) {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        const event: ChangeEvent = JSON.parse(line);
        this.events.push(event);
        this.#lastId = event.id ?? this.#lastId;
      }
    }
  }
}
