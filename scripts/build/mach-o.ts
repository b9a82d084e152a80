const headerBytes = 32;
const segmentCommand = 0x19;
const signatureCommand = 0x1d;

/** Removes the code signature from a 64-bit executable for macOS, in place. Returns the shortened file. */
export function withoutSignature(file: Buffer): Buffer {
  const [count, commandBytes] = [file.readUInt32LE(16), file.readUInt32LE(20)];
  let lastSegment = 0;
  let at = headerBytes;
  for (let index = 1; index < count; index++, at += file.readUInt32LE(at + 4))
    if (file.readUInt32LE(at) === segmentCommand) lastSegment = at;
  // A signature is the last load command, and its data is the end of the last segment.
  if (file.readUInt32LE(at) !== signatureCommand) return file;
  const [size, end] = [file.readUInt32LE(at + 4), file.readUInt32LE(at + 8)];
  file.writeBigUInt64LE(BigInt(end) - file.readBigUInt64LE(lastSegment + 40), lastSegment + 48);
  file.writeUInt32LE(count - 1, 16);
  file.writeUInt32LE(commandBytes - size, 20);
  return file.fill(0, at, at + size).subarray(0, end);
}
