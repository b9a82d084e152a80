import type { ClientSocket } from "../shared/mod.ts";
import type { HttpCalls, SocketStream } from "./node-http.ts";

/** Pieces of up to this size together are sent in one call of the system. */
const joinedBytesMax = 128 * 1024;

/** Returns a stream that stands for a socket in `node:http`. It writes to the socket, but receives only what its owner pushes. */
export function streamOver(calls: HttpCalls, socket: ClientSocket): SocketStream {
  const stream: SocketStream = new calls.Duplex({
    read: () => undefined,
    writev(pieces, written) {
      const chunks = pieces.map(({ chunk }) => chunk);
      const sizeBytes = chunks.reduce((sum, { length }) => sum + length, 0);
      const sent = chunks.length > 1 && sizeBytes <= joinedBytesMax ? [calls.Buffer.concat(chunks)] : chunks;
      for (const [at, bytes] of sent.entries()) socket.write(bytes, at === sent.length - 1 ? written : undefined);
    },
    final(ended) {
      socket.end();
      ended();
    },
    destroy(error, destroyed) {
      if (stream.writableFinished) socket.destroySoon();
      else socket.destroy();
      destroyed(error);
    },
  });
  // The library stops listening when it lets go of a connection, and an error without a listener would end the process.
  stream.on("error", () => undefined);
  const destroySoon = (): void => void stream.end(() => stream.destroy());
  return Object.assign(stream, { remoteAddress: socket.remoteAddress, destroySoon });
}
