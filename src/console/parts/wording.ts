/** Numbers, sizes, times and values in words for people. */
import { type BlobValue, cutBytes, isBlob, textOf, type Value } from "../../core/tabular/writing/mod.ts";

export const grouped = (number: number): string => number.toLocaleString("en");

export const counted = (count: number, noun: string): string => `${grouped(count)} ${noun}${count === 1 ? "" : "s"}`;

export function sizeText(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  const size = bytes / 1000 ** power;
  return `${size.toFixed(power > 0 && size < 10 ? 1 : 0)} ${["B", "kB", "MB", "GB", "TB"][power]}`;
}

export function durationText(durationMs: number): string {
  const seconds = Math.max(0, durationMs) / 1000;
  if (seconds < 1) return `${Math.round(seconds * 1000)} ms`;
  if (seconds < 90) return `${seconds.toFixed(seconds < 10 ? 1 : 0)} s`;
  if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
  return seconds < 172_800 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86_400)} days`;
}

export const clockText = (timeMs: number): string => new Date(timeMs).toTimeString().slice(0, 8);

const formats = {
  PNG: /^\x89PNG/,
  JPEG: /^\xff\xd8\xff/,
  GIF: /^GIF8/,
  WebP: /^RIFF.{4}WEBP/s,
  PDF: /^%PDF/,
  ZIP: /^PK/,
  SQLite: /^SQLite format/,
};

/** Returns the format that a BLOB's first bytes show, or "BLOB". */
export function formatOf({ blob }: BlobValue): string {
  const start = String.fromCharCode(...Uint8Array.fromBase64(blob.slice(0, 24)));
  return Object.entries(formats).find(([, pattern]) => pattern.test(start))?.[0] ?? "BLOB";
}

const blobBytes = ({ blob, bytes }: BlobValue): number => bytes ?? Math.floor((blob.replace(/=+$/, "").length * 3) / 4);

/** Returns a value as one line of at most `lengthMax` characters, in which control characters are visible. */
export function lineOf(value: Value, lengthMax = 300): string {
  if (value === null) return "NULL";
  if (value === "") return "empty";
  if (isBlob(value)) return `${formatOf(value)} · ${sizeText(blobBytes(value))}`;
  const text = textOf(value);
  const line = text
    .slice(0, lengthMax)
    .replace(/\r\n?|\n/g, "↵")
    .replace(/[^ -\uffff]/g, (control) =>
      control === "\t" ? "⇥" : String.fromCharCode(0x2400 + control.charCodeAt(0)),
    )
    // Such marks would turn the text after them around.
    .replace(/[\u202a-\u202e\u2066-\u2069]/g, "\ufffd");
  return text.length > lengthMax || cutBytes(value) !== null ? `${line}…` : line;
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
