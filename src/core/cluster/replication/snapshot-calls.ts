import { freeBytes, type LogIndex, term } from "../../base/mod.ts";
import type { CallHandlers, Network, OutgoingReply } from "../../peers/transport/mod.ts";
import type { CallError } from "../../peers/wire/mod.ts";
import type { SavedReceipts } from "../../storage/log/mod.ts";
import type { SnapshotServer } from "./snapshot-server.ts";

const missing: { readonly type: "failed"; readonly error: CallError } = {
  type: "failed",
  error: { type: "refused", message: "it is not available on this node now" },
};

type Compressor = Pick<Network, "compress">;
type Chunk = Uint8Array<ArrayBuffer> | null;

/** Serves the calls of peers that download this node's database in chunks. Every release accepts a gzipped chunk. */
export const snapshotCalls = (
  snapshots: SnapshotServer,
  network: Compressor,
  receiptsAt: (index: LogIndex) => SavedReceipts,
  alwaysCompresses: boolean,
): CallHandlers<"snapshot-describe" | "snapshot-receipts" | "snapshot-ask" | "image-ask"> => ({
  "snapshot-describe": async ({ args: { index, term: at } }) => {
    const shape = await snapshots.describe(index, term(at));
    return shape === null ? missing : { type: "answered", value: shape, body: null };
  },
  "snapshot-receipts": async ({ args: { index, term: at } }) => {
    if ((await snapshots.describe(index, term(at))) === null) return missing;
    const { forgottenSeq, replies } = receiptsAt(index);
    return { type: "answered", value: { forgottenSeq }, body: replies, isOwned: true };
  },
  "snapshot-ask": async ({ args: { index, ask }, isLinkSlow }) =>
    answerOf(await snapshots.pages(index, ask), ask.first, alwaysCompresses || isLinkSlow ? network : null),
  "image-ask": async ({ args: { file, ask }, isLinkSlow }) =>
    answerOf(await snapshots.imagePages(file, ask), ask.first, alwaysCompresses || isLinkSlow ? network : null),
});

async function answerOf(
  chunk: Chunk,
  firstPgno: number,
  compressor: Compressor | null,
): Promise<OutgoingReply<"snapshot-ask" | "image-ask">> {
  if (chunk === null) return missing;
  if (compressor === null) return { type: "answered", value: {}, body: chunk, isOwned: true };
  const compressed = compressor.compress(`pages ${firstPgno}`, chunk);
  freeBytes(chunk);
  return { type: "answered", value: {}, body: await compressed };
}
