/// <reference path="../../tabular/excel/saxen.d.ts" />
/**
 * Reads the responses of S3 and the AWS token service. These are not always well-formed: a proxy may wrap one in HTML, and some stores
 * don't escape a message or an owner's name. The parser therefore sees only the elements that the caller needs, and everything else as
 * text, so that a flaw elsewhere does no harm.
 */
import { decodeXML } from "entities/decode";
import { Parser } from "saxen";

/** The elements of a listing. Its root, which stores name differently, is included because its end shows that the listing is complete. */
const listingNames = [
  String.raw`(?:\w+:)?List(?:Bucket|Objects)\w*`,
  "EncodingType",
  "IsTruncated",
  "NextContinuationToken",
  "Contents",
  "Key",
  "Size",
  "LastModified",
];

/** For each name, the text of the first element that has no children. A self-closing element counts as missing. */
type Texts = ReadonlyMap<string, string>;

interface XmlContent {
  readonly texts: Texts;
  /** The texts within each element named `itemName`. */
  readonly items: readonly Texts[];
  /** Why the XML is malformed, or null. The other fields then hold only what precedes the fault. */
  readonly fault: string | null;
}

/** Escapes the tags of all elements but those whose names match one of the patterns in `names`. */
function keepingOnly(xml: string, names: readonly string[]): string {
  const cdataOrComment = String.raw`<!\[CDATA\[[\s\S]*?\]\]>|<!--[\s\S]*?-->`;
  const otherTag = String.raw`<(?!/?(?:${names.join("|")})(?:[\s/>]|$))`;
  return xml.replace(new RegExp(`${cdataOrComment}|${otherTag}`, "g"), (found) => (found === "<" ? "&lt;" : found));
}

/** Reads the elements in `names`. Those named `itemName` must not be nested. */
function readXml(xml: string, names: readonly string[], itemName?: string): XmlContent {
  const texts = new Map<string, string>();
  const items: Texts[] = [];
  let item = new Map<string, string>();
  // The current element's text, or null once it has had a child.
  let text: string | null = null;
  let fault: string | null = null;
  const append = (more: string): void => {
    if (text !== null) text += more;
  };
  new Parser()
    .on("openTag", (name) => {
      if (name === itemName) item = new Map();
      text = "";
    })
    .on("text", (escaped) => append(decodeXML(escaped)))
    .on("cdata", append)
    .on("closeTag", (name, _decode, isSelfClosing) => {
      const content = text;
      text = null;
      if (isSelfClosing) return;
      if (name === itemName) items.push(new Map(item));
      if (content === null) return;
      if (!texts.has(name)) texts.set(name, content);
      if (!item.has(name)) item.set(name, content);
    })
    .on("error", (error) => {
      fault = error.message;
    })
    .parse(`<response>${keepingOnly(xml, names)}</response>`);
  return { texts, items, fault };
}

/** Returns the text of the first element with this name, or null. */
export const xmlText = (xml: string, name: string): string | null => readXml(xml, [name]).texts.get(name) ?? null;

/** Reads one page of the listing of `place`, with an item for each object. Throws if it is incomplete. */
export function readListing(xml: string, place: string): Omit<XmlContent, "fault"> {
  const { fault, ...listing } = readXml(xml, listingNames, "Contents");
  if (fault !== null) throw new Error(`the list of ${place} is cut off or malformed: ${fault}`);
  return listing;
}
