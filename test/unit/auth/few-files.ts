/** Contents of files by name, and the times of their last changes. */
export class FewFiles {
  readonly texts = new Map<string, { readonly bytes: Uint8Array; readonly atMs: number }>();
  nowMs = 1;

  put(path: string, text: string): void {
    this.texts.set(path, { bytes: new TextEncoder().encode(text), atMs: this.nowMs++ });
  }

  exists(path: string): boolean {
    return this.texts.has(path);
  }

  modifiedMs(path: string): number {
    return this.texts.get(path)?.atMs ?? 0;
  }

  open(path: string) {
    const { bytes } = this.texts.get(path) ?? { bytes: new Uint8Array(0) };
    const never = (): never => {
      throw new Error("read only");
    };
    return {
      readAt: (into: Uint8Array) => {
        into.set(bytes);
        return bytes.length;
      },
      sizeBytes: () => bytes.length,
      close: () => {},
      [Symbol.dispose]: () => {},
      writeAt: never,
      dataSync: never,
      truncate: never,
    };
  }
}
