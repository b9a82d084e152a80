/** server/tokens: creates, finds and withdraws the tokens that the cluster keeps. */
export { Tokens } from "./tokens.ts";
