import { type LogIndex, term } from "../../base/mod.ts";
import { compress } from "../../base/streams/mod.ts";
import type { CallHandlers, OutgoingReply } from "../../peers/transport/mod.ts";
import type { CallError } from "../../peers/wire/mod.ts";
import type { SavedReceipts } from "../../storage/files/mod.ts";
import type { SnapshotServer } from "./snapshot-server.ts";

const missing: { readonly type: "failed"; readonly error: CallError } = {
  type: "failed",
  error: { type: "refused", message: "it is not available on this node now" },
};

type Chunk = Uint8Array<ArrayBuffer> | null;

/** Serves the calls of peers that download this node's database in chunks. `compressed` sends the pages gzipped. */
export const snapshotCalls = (
  snapshots: SnapshotServer,
  receiptsAt: (index: LogIndex) => SavedReceipts,
  compressed: boolean,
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
  "snapshot-ask": async ({ args: { index, ask } }) => answerOf(await snapshots.pages(index, ask), compressed),
  "image-ask": async ({ args: { file, ask } }) => answerOf(await snapshots.imagePages(file, ask), compressed),
});

async function answerOf(chunk: Chunk, compressed: boolean): Promise<OutgoingReply<"snapshot-ask" | "image-ask">> {
  if (chunk === null) return missing;
  return { type: "answered", value: {}, body: compressed ? await compress(chunk) : chunk, isOwned: true };
}
