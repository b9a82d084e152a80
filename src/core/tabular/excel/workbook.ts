/** Reads the sheets of an Excel file. */
import { Unzip, UnzipInflate, zipSync } from "fflate";
import readSheets, { readSheet } from "read-excel-file/universal";
import { sharedStringsOf, slicesOf } from "./slices.ts";

/** A sheet of a workbook. Its lines have the numbers of its rows. */
export interface Page {
  readonly name: string;
  lines(): Iterable<{ readonly number: number; readonly fields: readonly string[] }>;
}

/** The host's say in the reading of a file. */
export interface Allowance {
  /** Is called before more memory is taken. Throws if there is none. */
  take(bytes: number): void;
  /** Lets other work run. */
  pause(): Promise<void>;
}

/** The bytes of an Excel file, in memory or on a disk. */
interface Archive {
  readonly length: number;
  subarray(from: number, to: number): Uint8Array;
}

/** Packed bytes that are unpacked at once. They become a thousand times as many at most. */
const packedBytesMax = 2048;
/** A sheet is held as bytes and as text. Its cells count by themselves. */
const memoryPerXmlByte = 3;
const [memoryPerRow, memoryPerCell] = [64, 16];
/** The library parses this much in one piece. */
const sliceLength = 60_000;

function textOf(cell: unknown): string {
  if (typeof cell === "boolean") return cell ? "1" : "0";
  if (!(cell instanceof Date)) return String(cell ?? "");
  // Excel keeps times as fractions of days, which miss the second by a little.
  const date = new Date(Math.round(cell.getTime() / 1000) * 1000);
  if (Number.isNaN(date.getTime())) return "";
  const [day = "", time = ""] = date.toISOString().split(/[T.]/);
  return day < "1900" ? time : time === "00:00:00" ? day : `${day} ${time}`;
}

/** Unpacks the XML of an archive. The sizes that an archive states may be wrong, so the bytes are counted. */
async function partsOf(bytes: Archive, allowance: Allowance): Promise<Map<string, string>> {
  const parts = new Map<string, Uint8Array<ArrayBuffer>[]>();
  let [unpackedBytes, failure] = [0, null as Error | null];
  const archive = new Unzip((file) => {
    const chunks: Uint8Array<ArrayBuffer>[] = [];
    const isNeeded = /^xl\/.*\.(?:xml|rels)$/.test(file.name) && !/pivot|calcChain|drawing|chart/.test(file.name);
    if (isNeeded) parts.set(file.name, chunks);
    unpackedBytes += file.name.length + 100;
    if (!isNeeded) return;
    file.ondata = (error, chunk) => {
      failure ??= error;
      if (error !== null) return;
      unpackedBytes += chunk.length;
      chunks.push(new Uint8Array(chunk));
    };
    file.start();
  });
  archive.register(UnzipInflate);
  for (let at = 0; at < bytes.length; at += packedBytesMax) {
    // The archive keeps what it can't unpack yet, so it gets a copy.
    archive.push(new Uint8Array(bytes.subarray(at, at + packedBytesMax)), at + packedBytesMax >= bytes.length);
    if (failure !== null) throw failure;
    allowance.take(unpackedBytes * memoryPerXmlByte);
    unpackedBytes = 0;
    await allowance.pause();
  }
  const texts = new Map<string, string>();
  for (const [name, chunks] of parts) texts.set(name, await new Blob(chunks.splice(0)).text());
  return texts;
}

/** Returns an archive without compression: the library unpacks large parts in workers, which the console's policy forbids. */
function archiveOf(parts: readonly (readonly [path: string, xml: string])[]): Blob {
  const files = Object.fromEntries(parts.map(([path, xml]) => [path, new TextEncoder().encode(xml)]));
  return new Blob([zipSync(files, { level: 0 }) as Uint8Array<ArrayBuffer>]);
}

/** Returns the sheets that have cells, with numbers and dates as SQLite writes them. */
export async function readExcel(bytes: Archive, allowance: Allowance): Promise<readonly Page[]> {
  const parts = await partsOf(bytes, allowance);
  const frame = [...parts].filter(([path]) => /(?:workbook\.xml(?:\.rels)?|styles\d*\.xml)$/i.test(path));
  const strings: string[] = [];
  for (const text of sharedStringsOf([...parts].find(([path]) => /sharedStrings\d*\.xml$/i.test(path))?.[1] ?? "")) {
    allowance.take(memoryPerRow);
    if (strings.push(text) % 1024 === 0) await allowance.pause();
  }
  // Each sheet is replaced by its place, so that the library tells which part has which name.
  const sheets = [...parts].filter(([, xml]) => /<(?:\w+:)?worksheet[\s>]/.test(xml.slice(0, 2000)));
  const stub = (at: number): string =>
    `<worksheet><sheetData><row r="1"><c r="A1"><v>${at}</v></c></row></sheetData></worksheet>`;
  const named = await readSheets(archiveOf([...frame, ...sheets.map(([path], at) => [path, stub(at)] as const)]));
  // The frame is parsed again with each slice.
  const length = Math.max(sliceLength, frame.reduce((sum, [, xml]) => sum + xml.length, 0) / 2);
  const pages: Page[] = [];
  // A sheet with only a chart has no data.
  for (const { sheet: name, data = [] } of named) {
    const [path = "", xml = ""] = sheets[Number(data[0]?.[0])] ?? [];
    const lines: { number: number; fields: string[] }[] = [];
    let width = 0;
    for (const slice of slicesOf(xml, strings, length)) {
      await allowance.pause();
      if (slice === null) continue;
      for (const [at, row] of (await readSheet(archiveOf([...frame, [path, slice.xml]]), name)).entries()) {
        const fields = row.map(textOf);
        allowance.take(fields.reduce((sum, text) => sum + memoryPerCell + text.length, memoryPerRow));
        lines.push({ number: slice.numbers[at] ?? 0, fields });
        width = Math.max(width, fields.length);
      }
    }
    if (lines.length === 0) continue;
    pages.push({
      name,
      *lines() {
        for (const { number, fields } of lines)
          yield { number, fields: fields.concat(Array(width - fields.length).fill("")) };
      },
    });
  }
  return pages;
}
