/** server/tokens: creates, finds, changes and withdraws the tokens that the cluster keeps. */
export { CatalogueFacts } from "./catalogue-facts.ts";
export type { TokenReadings } from "./token-gauges.ts";
export { Tokens } from "./tokens.ts";
