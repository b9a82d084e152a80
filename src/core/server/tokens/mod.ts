/** server/tokens: creates, finds and withdraws the tokens that the cluster keeps. */
export { CatalogueFacts } from "./catalogue-facts.ts";
export { Tokens } from "./tokens.ts";
