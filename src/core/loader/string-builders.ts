import type { Heap } from "../sql/sqlite/mod.ts";
import { buildOf } from "./build.ts";
import { printed } from "./printf.ts";
import type { CalledFromC } from "./typed-functions.ts";

const noMemory = 7;

interface Builder {
  pointer: number;
  length: number;
  capacity: number;
  error: number;
}

/** Implements `sqlite3_str_…`, which the build does not export. The strings live in WASM memory, as callers expect. */
export function stringBuilders(heap: Heap): Readonly<Record<string, CalledFromC>> {
  const build = buildOf(heap);
  const builders = new Map<number, Builder>();
  let handles = 0;
  const append = (handle: number, bytes: Uint8Array): void => {
    const builder = builders.get(handle);
    if (builder === undefined || builder.error !== 0) return;
    const needed = builder.length + bytes.length + 1;
    if (needed > builder.capacity) {
      const pointer = build.sqlite3_realloc(builder.pointer, needed * 2);
      if (pointer === 0) {
        builder.error = noMemory;
        return;
      }
      builder.pointer = pointer;
      builder.capacity = needed * 2;
    }
    heap.bytes.set(bytes, builder.pointer + builder.length);
    builder.length += bytes.length;
    heap.bytes[builder.pointer + builder.length] = 0;
  };
  const appendFormat = (handle: number, format: number, given: number): void =>
    append(handle, printed(heap, format, given));
  const reset = (handle: number): void => {
    const builder = builders.get(handle);
    if (builder === undefined) return;
    build.sqlite3_free(builder.pointer);
    Object.assign(builder, { pointer: 0, length: 0, capacity: 0, error: 0 });
  };
  return {
    sqlite3_str_new: () => {
      handles += 8;
      builders.set(handles, { pointer: 0, length: 0, capacity: 0, error: 0 });
      return handles;
    },
    sqlite3_str_finish: (handle: number) => {
      const builder = builders.get(handle);
      builders.delete(handle);
      if (builder === undefined) return 0;
      if (builder.error === 0 && builder.length > 0) return builder.pointer;
      build.sqlite3_free(builder.pointer);
      return 0;
    },
    sqlite3_str_appendf: appendFormat,
    sqlite3_str_vappendf: appendFormat,
    sqlite3_str_append: (handle: number, from: number, length: number) =>
      append(handle, length < 0 ? heap.text(from).slice() : heap.bytes.slice(from, from + length)),
    sqlite3_str_appendall: (handle: number, from: number) => append(handle, heap.text(from).slice()),
    sqlite3_str_appendchar: (handle: number, count: number, letter: number) =>
      append(handle, new Uint8Array(Math.max(0, count)).fill(letter)),
    sqlite3_str_reset: reset,
    sqlite3_str_free: (handle: number) => {
      reset(handle);
      builders.delete(handle);
    },
    sqlite3_str_truncate: (handle: number, length: number) => {
      const builder = builders.get(handle);
      if (builder === undefined || length < 0 || length >= builder.length) return;
      builder.length = length;
      heap.bytes[builder.pointer + length] = 0;
    },
    sqlite3_str_errcode: (handle: number) => builders.get(handle)?.error ?? noMemory,
    sqlite3_str_length: (handle: number) => builders.get(handle)?.length ?? 0,
    sqlite3_str_value: (handle: number) => builders.get(handle)?.pointer ?? 0,
  };
}
