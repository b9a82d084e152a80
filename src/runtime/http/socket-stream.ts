import { Buffer } from "node:buffer";
import { Duplex } from "node:stream";
import { freeIfSentOnce } from "../../core/base/mod.ts";
import type { TcpSocket } from "../shared/mod.ts";

/** Writes of up to this total size are joined into one system call. */
const joinedBytesMax = 128 * 1024;

/** Without this, a stream creates an error with a stack trace for each unsent message: 15 MB if 500 WebSockets end with a backlog. */
const discarded = new Error("the connection has ended");

/**
 * Returns a stream that stands in for a socket in `node:http` or `node:http2`. It writes to the socket, but reads only what its owner
 * pushes.
 */
export function streamOver(socket: TcpSocket, isWebSocket: () => boolean = () => false): Duplex {
  const stream: Duplex = new Duplex({
    read: () => undefined,
    writev(pieces, written) {
      const chunks = pieces.map(({ chunk }) => chunk);
      const sizeBytes = chunks.reduce((sum, { length }) => sum + length, 0);
      if (sizeBytes <= joinedBytesMax) {
        socket.write(chunks.length > 1 ? Buffer.concat(chunks) : chunks[0], written);
        return;
      }
      const freeAndContinue = (error?: Error | null): void => {
        if (!error) for (const chunk of chunks) freeIfSentOnce(chunk);
        written(error);
      };
      for (const [at, bytes] of chunks.entries())
        socket.write(bytes, at === chunks.length - 1 ? freeAndContinue : undefined);
    },
    final(ended) {
      socket.end();
      ended();
    },
    destroy(error, destroyed) {
      if (stream.writableFinished) socket.destroySoon();
      else socket.destroy();
      destroyed(error ?? (isWebSocket() && stream.writableLength > 0 ? discarded : null));
    },
  });
  // `node:http` removes its listeners when it releases a connection, and an unhandled error would end the process.
  stream.on("error", () => undefined);
  const destroySoon = (): void => void stream.end(() => stream.destroy());
  // As with a TLS socket, `_parent` is the layer below, where a guest's bytes are counted.
  return Object.assign(stream, { _parent: socket, remoteAddress: socket.remoteAddress, destroySoon });
}
