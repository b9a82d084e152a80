import { mayTakeMore } from "../../base/mod.ts";

/** Whether a database may open another stream beside those of a reader thread. A named database has to keep to its fair share. */
export function hasStreamSlot(
  streams: readonly { readonly database: string | undefined }[],
  slots: number,
  database: string | undefined,
): boolean {
  const own = database === undefined ? 0 : streams.filter((stream) => stream.database === database).length;
  return mayTakeMore(own, slots - streams.length);
}
