import { join } from "node:path";
import { loadSync, type MessageTypeDefinition } from "@grpc/proto-loader";

const path = join(import.meta.dirname, "../fixtures/hrana-3.proto");
const messages = loadSync(path, { keepCase: true, longs: String });

type Json = Readonly<Record<string, unknown>>;

/** Returns a message of the schema as another implementation reads and writes it. */
export function messageOf(name: string): { encode(value: Json): Uint8Array; decode(bytes: Uint8Array): Json } {
  const message = messages[`hrana.${name}`] as MessageTypeDefinition<Json, Json>;
  return {
    encode: (value) => message.serialize(value),
    decode: (bytes) => message.deserialize(Buffer.from(bytes)),
  };
}
