import type { LogIndex } from "../../base/mod.ts";
import { type CallOptions, type CallResult, type HubConnection, NoNetwork } from "../../peers/transport/mod.ts";
import type { CallArguments, CallName } from "../../peers/wire/mod.ts";

export interface HubRoute {
  readonly connection: HubConnection;
  /** Resolves when the copy has this entry, or after a short while. */
  awaitCopy(index: LogIndex): Promise<void>;
}

/** A guest's network. Every call goes to the hub, whichever member it is meant for, and Raft's messages go nowhere. */
export class HubNetwork extends NoNetwork {
  /** Null between connections. */
  route: HubRoute | null = null;

  override addressOf(): string {
    return "hub";
  }

  override async call<N extends CallName>(
    _address: string,
    name: N,
    args: CallArguments[N],
    options: CallOptions,
  ): Promise<CallResult<N>> {
    const { route } = this;
    if (route === null) return { type: "unsent", reason: "this guest is not connected to its hub" };
    const result = await route.connection.call(name, args, options);
    const index = writtenIndexOf(result);
    if (index !== undefined) await route.awaitCopy(index);
    return result;
  }

  override close(): void {
    this.route?.connection.close("the node is stopping");
  }
}

const writtenIndexOf = (result: CallResult<CallName>): LogIndex | undefined =>
  result.type === "answered" && "statements" in result.value ? result.value.index : undefined;
