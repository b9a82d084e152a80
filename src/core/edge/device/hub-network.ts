import type { LogIndex } from "../../base/mod.ts";
import { type CallOptions, type CallResult, type HubConnection, NoNetwork } from "../../peers/transport/mod.ts";
import type { CallArguments, CallName, CallValues } from "../../peers/wire/mod.ts";

export interface HubRoute {
  readonly connection: HubConnection;
  /** False until the hub has confirmed that the token is for the copy's database. A request might reach another tenant before that. */
  isConfirmed: boolean;
  /** Resolves when the copy has this entry, or after a short while. */
  awaitCopy(index: LogIndex): Promise<void>;
  /** Resolves to whether the copy gets this entry in time, and over this connection. */
  receives(index: LogIndex, waitMsMax: number): Promise<boolean>;
}

/** A guest's network. Every call goes to the hub, whichever member it is meant for, and Raft's messages go nowhere. */
export class HubNetwork extends NoNetwork {
  /** Null between connections. */
  route: HubRoute | null = null;
  /** The name of the token under which each request's idempotency key was first sent. The hub would not recognize a retry under another. */
  readonly #keyTokens = new WeakMap<object, string | undefined>();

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
    if (route?.isConfirmed !== true) return { type: "unsent", reason: "this guest is not connected to its hub" };
    const key = statementsIn(args)?.requestOptions.options.once.idempotencyKey;
    if (key !== undefined) {
      const token = route.connection.welcome?.name.split("#")[0];
      if ((this.#keyTokens.get(key) ?? token) !== token)
        return { type: "failed", error: { type: "refused", message: "this guest's token changed during the request" } };
      this.#keyTokens.set(key, token);
    }
    const result = await route.connection.call(name, args, options);
    const index = writtenIndexOf(result);
    if (index !== undefined) await route.awaitCopy(index);
    return name === "read-index" && !(await mayRead(route, result, options.timeoutMs)) ? notReceived : result;
  }

  override close(): void {
    this.route?.connection.close("the node is stopping");
  }
}

const notReceived = { type: "unanswered", reason: "this guest's copy has not caught up with the hub" } as const;

/** The next connection of a guest of one database may give a read's index to an older state, or never reach it. So the read must ask again. */
async function mayRead(route: HubRoute, result: CallResult<CallName>, waitMsMax: number): Promise<boolean> {
  if (result.type !== "answered" || route.connection.welcome?.database === null) return true;
  const { index } = result.value as CallValues["read-index"];
  return index === null || route.receives(index, waitMsMax);
}

const statementsIn = (args: CallArguments[CallName]): CallArguments["statements"] | null =>
  "requestOptions" in args ? (args as CallArguments["statements"]) : null;

const writtenIndexOf = (result: CallResult<CallName>): LogIndex | undefined =>
  result.type === "answered" && "statements" in result.value ? result.value.index : undefined;
