import { fileNameError } from "../../base/mod.ts";
import { FileError, type FileHandle, type Files, type HttpClientResponse, type StreamedBody } from "../../ports/mod.ts";

const chunkBytes = 256 * 1024;

/** The parts of a session that writing a file needs. */
interface Disk {
  readonly files: Files;
  readonly environment: { readonly os: string };
}

/** Empties a file, or creates it. Throws FileError. */
export function openOutput({ files, environment }: Disk, path: string): FileHandle {
  const fault = fileNameError(path, environment.os);
  if (fault !== null) throw new FileError("EINVAL", fault);
  const file = files.open(path, "create-shared");
  file.truncate(0);
  return file;
}

/** Writes a backup to a file. Throws FileError. */
export async function saveBody(disk: Disk, path: string, { body }: HttpClientResponse): Promise<void> {
  const file = openOutput(disk, path);
  try {
    let position = 0;
    const reader = body.getReader();
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      file.writeAt(next.value, position);
      position += next.value.length;
    }
  } finally {
    file.close();
  }
}

/** A file that is sent as a request's body. */
interface SentFile {
  /** The first bytes. */
  readonly head: Uint8Array;
  readonly body: StreamedBody;
  close(): void;
}

/** Throws FileError. */
export function openInput(files: Files, path: string): SentFile {
  if (!files.exists(path)) throw new FileError("ENOENT", `open ${path}: no such file or directory`);
  const file = files.open(path, "read");
  const head = new Uint8Array(16);
  let length: number;
  try {
    length = file.readAt(head, 0);
  } catch (error) {
    file.close();
    if (!(error instanceof FileError) || !["ESPIPE", "EISDIR"].includes(error.code)) throw error;
    throw new FileError(
      error.code,
      `${path} is a pipe or a directory. Name a file, or send a pipe with curl --data-binary @-`,
    );
  }
  let position = 0;
  const stream = new ReadableStream<Uint8Array>(
    {
      pull: (controller) => {
        const chunk = new Uint8Array(chunkBytes);
        const read = file.readAt(chunk, position);
        position += read;
        if (read > 0) controller.enqueue(chunk.subarray(0, read));
        if (read < chunkBytes) controller.close();
      },
    },
    { highWaterMark: 0 },
  );
  return {
    head: head.subarray(0, length),
    body: { stream, sizeBytes: file.sizeBytes() },
    close: () => file.close(),
  };
}
