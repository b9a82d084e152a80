/**
 * The clients whose queued writes share a batch. Each write runs with the rights of its own sender.
 *
 * The call `queued` carries the credentials of each sender, and the leader turns them into options for each write.
 */
import { isJsonObject, parseJson, type TableRules } from "../../base/mod.ts";
import { ownCaller } from "../../service/mod.ts";
import { joinBatch, plainWrite, splitBatch } from "../../sql/request/mod.ts";
import { type PartOptions, withLocal, withTarget } from "../../sql/results/mod.ts";
import type { LocalOperations, SqlRequest } from "../local/mod.ts";

type Bytes = Uint8Array<ArrayBuffer>;

export interface BatchSender {
  readonly authorization: string | null;
  readonly tableRules?: TableRules | undefined;
  /** The address, for the logs. */
  readonly client?: string | undefined;
}

/** What a follower tells the leader about a sender. The leader derives the rules from the credentials. */
interface ForwardedSender {
  readonly authorization: string | null;
  readonly hasTableRules: boolean;
  readonly client?: string | undefined;
}

interface ForwardedWrites {
  readonly bodies: readonly Uint8Array[];
  /** One for each body. */
  readonly senders: readonly ForwardedSender[];
}

export const isSameSender = (one: BatchSender, other: BatchSender | string | undefined): boolean =>
  typeof other === "object" && one.authorization === other.authorization && one.tableRules === other.tableRules;

/** Returns the body of the call `queued`: a batch whose first part lists the senders of the others. A repeated sender is null. */
export function encodeQueued(bodies: readonly Uint8Array[], senders: readonly BatchSender[]): Bytes {
  const listed = senders.map((sender, at): ForwardedSender | null =>
    isSameSender(sender, senders[at - 1]) && sender.client === senders[at - 1]?.client
      ? null
      : { authorization: sender.authorization, hasTableRules: sender.tableRules !== undefined, client: sender.client },
  );
  return joinBatch([new TextEncoder().encode(JSON.stringify(listed)), ...bodies]);
}

/** Reverses `encodeQueued`. Returns null if the body is malformed. */
export function decodeQueued(body: Uint8Array): ForwardedWrites | null {
  const [head, ...bodies] = splitBatch(body) ?? [];
  const parsed = parseJson(new TextDecoder().decode(head));
  const listed = parsed.ok ? parsed.value : null;
  if (!Array.isArray(listed) || listed.length !== bodies.length) return null;
  const senders: ForwardedSender[] = [];
  for (const entry of listed) {
    const sender: unknown = entry ?? senders.at(-1);
    if (!isJsonObject(sender)) return null;
    const { authorization, hasTableRules, client } = sender;
    if ((authorization !== null && typeof authorization !== "string") || typeof hasTableRules !== "boolean")
      return null;
    senders.push({ authorization, hasTableRules, ...(typeof client === "string" && { client }) });
  }
  return { bodies, senders };
}

/** Puts a request, or all writes of a batch, under these rules. */
export function withRules<Work extends SqlRequest>(work: Work, tableRules: TableRules | undefined): Work {
  const { requestOptions } = work;
  if (tableRules === undefined) return work;
  return {
    ...work,
    requestOptions: { ...requestOptions, options: withTarget(requestOptions.options, { tableRules }) },
  };
}

/** On the leader, adds the options that depend on the sender of each write. A string in place of a sender refuses the write with that error. */
export async function withSenders<Work extends SqlRequest>(
  batch: Work,
  senders: readonly (BatchSender | string)[],
  { standalonePragmas }: Pick<LocalOperations, "standalonePragmas">,
): Promise<Work> {
  const work = {
    ...batch,
    senders: senders.map((one) =>
      typeof one === "string" ? {} : { authorization: one.authorization, forwardedFor: one.client },
    ),
  };
  const [first] = senders;
  if (typeof first === "object" && senders.every((sender) => isSameSender(first, sender)))
    return withRules(work, first.tableRules);
  const optionsOf = async (sender: BatchSender | string, at: number): Promise<PartOptions> => {
    if (typeof sender === "string") return { refusal: sender };
    const { authorization, tableRules } = sender;
    if (tableRules !== undefined) return { tableRules, keepsCounters: isSameSender(sender, senders[at - 1]) };
    const followed = await standalonePragmas.follow(work, { ...ownCaller, authorization }, plainWrite);
    if ("type" in followed) return {};
    return { earlierForeignKeys: followed.requestOptions.options.local.earlierForeignKeys };
  };
  const options = withLocal(work.requestOptions.options, { parts: await Promise.all(senders.map(optionsOf)) });
  return { ...work, requestOptions: { ...work.requestOptions, options } };
}
