/** Reads what `deno compile` has embedded in an executable. The format is that of Deno's `cli/standalone/binary.rs`. */
import { readFileSync } from "node:fs";
import { z } from "zod";

const Metadata = z.object({
  entrypoint_key: z.string(),
  permissions: z.record(z.string(), z.unknown()),
  v8_flags: z.array(z.string()),
  code_cache_key: z.number().nullable(),
});

/** A file with its offset and length, or a directory with its entries. */
const Entry = z.record(
  z.string(),
  z.object({ n: z.string(), o: z.tuple([z.number(), z.number()]).optional(), e: z.unknown().optional() }),
);

export interface DenoPayload extends z.infer<typeof Metadata> {
  readonly files: ReadonlyMap<string, Buffer>;
}

export function payloadOf(executable: string): DenoPayload {
  const bytes = readFileSync(executable);
  /** Returns the JSON at an offset, and its end. The eight bytes before it are its length. */
  const jsonAt = (start: number): readonly [unknown, number] => {
    const end = start + Number(bytes.readBigUInt64LE(start - 8));
    return [JSON.parse(bytes.toString("utf8", start, end)), end];
  };
  const [metadata, metadataEnd] = jsonAt(bytes.lastIndexOf('{"argv":[]'));
  // Binary tables of modules lie between the metadata and the tree. The files follow the tree and their total length.
  const [tree, treeEnd] = jsonAt(bytes.indexOf('[{"', metadataEnd));
  const contents = bytes.subarray(treeEnd + 8);
  const files = new Map<string, Buffer>();
  const collect = (entries: unknown, dir: string): void => {
    for (const { n: name, o: range, e: children } of z.array(Entry).parse(entries).flatMap(Object.values)) {
      if (range === undefined) collect(children, `${dir}${name}/`);
      else files.set(dir + name, contents.subarray(range[0], range[0] + range[1]));
    }
  };
  collect(tree, "");
  return { ...Metadata.parse(metadata), files };
}
