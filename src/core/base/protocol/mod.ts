/** base/protocol: what nodes and clients agree on. It has no imports, so that the console stays small. */
export { protocolTexts } from "./texts.ts";
