/// <reference path="./saxen.d.ts" />
/** Parses the XML parts of an Excel file as they are unpacked, within the host's limits of memory and time. */
import { decode, Parser } from "saxen";
import { encodingOf } from "../../base/text/mod.ts";
import type { Allowance } from "./archive.ts";

const parsedBytesMax = 32_768;
/** The texts of cells keep the XML that they were cut from in memory. The cells count by themselves. */
const memoryPerXmlByte = 3;
/** The parser scans an unfinished tag or text again with each piece. Excel's longest text has 32,767 characters. */
const tokenLengthMax = 1_100_000;
const depthMax = 100;

/** Replaces entities. saxen's own function cuts code points to 16 bits. */
export const decoded = (xml = ""): string =>
  xml.replace(/&#?\w+;/g, (entity) =>
    entity[1] === "#" ? String.fromCodePoint(Number(`0${entity.slice(2, -1)}`)) : decode(entity),
  );

/** Receives the elements of a part. Names have no namespace prefix, and attributes still have their entities. */
interface Visitor {
  open?(name: string, attributes: () => Readonly<Record<string, string>>, parent: string): void;
  /** `text` is the content of an element without children. */
  close?(name: string, text: string, parent: string): void;
}

/** Parses a part. Throws if it is empty or malformed. */
export async function visit(chunks: Iterable<Uint8Array>, allowance: Allowance, visitor: Visitor): Promise<void> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  const names: string[] = [];
  let [text, rest, tokenLength] = ["", "", 0];
  const parser = new Parser()
    .on("openTag", (tag, attributes) => {
      const name = tag.slice(tag.indexOf(":") + 1);
      visitor.open?.(name, attributes, names.at(-1) ?? "");
      if (names.push(name) > depthMax) throw new Error("the elements are nested too deeply");
      text = "";
      tokenLength = 0;
    })
    .on("closeTag", () => {
      const name = names.pop() ?? "";
      // A phonetic run only tells how a text is pronounced.
      if (name !== "t" || !names.includes("rPh")) visitor.close?.(name, text, names.at(-1) ?? "");
    })
    .on("text", (xml) => (text += xml.includes("&") ? decoded(xml) : xml))
    .on("cdata", (plain) => (text += plain));
  const write = (xml: string): Parser => parser.write(xml.replace(/\r\n?/g, "\n"));
  for (const chunk of chunks) {
    allowance.take(chunk.length * memoryPerXmlByte);
    for (let at = 0; at < chunk.length; at += parsedBytesMax) {
      const bytes = chunk.subarray(at, at + parsedBytesMax);
      decoder ??= new TextDecoder(encodingOf(bytes), { fatal: true });
      const piece = decoder.decode(bytes, { stream: true });
      tokenLength += piece.length;
      if (tokenLength > tokenLengthMax) throw new Error("a tag or text has no end");
      // saxen takes a `>` in an unfinished attribute for the end of the tag, so it only gets whole tags.
      const end = piece.lastIndexOf("<");
      if (end >= 0) write(rest + piece.slice(0, end));
      rest = end >= 0 ? piece.slice(end) : rest + piece;
      await allowance.pause();
    }
  }
  write(rest).end();
}
