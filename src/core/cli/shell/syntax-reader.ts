/**
 * Follows a statement through the grammar token by token, and never looks at a token twice. SQLite's own parser can't serve
 * here, because it starts anew for each longer text, and stops at the first table that it doesn't know.
 */
import { type Token, wordOf } from "../../sql/words/mod.ts";
import { contextualWords, grammar, reservedWords } from "./sql-grammar.ts";

/** A state of the grammar's automaton. Branches are built on first use, because rules are recursive. */
type State =
  | { readonly type: "terminal"; readonly symbol: string; readonly next: State }
  | { readonly type: "branch"; readonly choices: () => readonly State[] }
  | { readonly type: "end" };

function branch(build: () => readonly State[]): State {
  let choices: readonly State[] | undefined;
  return { type: "branch", choices: () => (choices ??= build()) };
}

/** Returns the state that reads a symbol of the grammar, and then goes on with `next`. */
function stateBefore(next: State, symbol: string): State {
  if (symbol.startsWith("[")) return branch(() => [next, stateBefore(next, symbol.slice(1, -1))]);
  if (symbol.startsWith("{")) {
    const loop: State = branch(() => [next, stateBefore(loop, symbol.slice(1, -1))]);
    return loop;
  }
  const alternatives = symbol.includes("|") ? symbol.split("|") : grammar[symbol];
  if (alternatives === undefined) return { type: "terminal", symbol, next };
  return branch(() => alternatives.map((symbols) => symbols.split(" ").reduceRight(stateBefore, next)));
}

/** What can follow in a state. */
interface Moves {
  readonly canEnd: boolean;
  readonly bySymbol: ReadonlyMap<string, readonly State[]>;
}

const end: State = { type: "end" };
const start = stateBefore(end, "statement");
const knownMoves = new Map<State, Moves>();

function movesOf(from: State): Moves {
  const known = knownMoves.get(from);
  if (known !== undefined) return known;
  const bySymbol = new Map<string, State[]>();
  const reached = new Set([from]);
  for (const state of reached) {
    if (state.type === "branch") for (const choice of state.choices()) reached.add(choice);
    if (state.type === "terminal") bySymbol.getOrInsert(state.symbol, []).push(state.next);
  }
  const moves = { canEnd: reached.has(end), bySymbol };
  knownMoves.set(from, moves);
  return moves;
}

const keywordOf = (token: Token): string => wordOf(token).toUpperCase();

/** Returns whether a statement can begin with this token. */
export const beginsStatement = (token: Token): boolean => movesOf(start).bySymbol.has(keywordOf(token));

/** A part of a statement of which only the end matters. */
type Skipped = { readonly type: "brackets"; depth: number } | { readonly type: "trigger"; isBehindSemicolon: boolean };

/** Reads the tokens of one statement, without its comments and its final semicolon. */
export class SyntaxReader {
  #states: readonly State[] = [start];
  #skipped: Skipped | null = null;

  get isEmpty(): boolean {
    return this.#states[0] === start;
  }

  /** Whether the tokens have a syntax error that no further token can mend. */
  get isInvalid(): boolean {
    return this.#states.length === 0;
  }

  /** Whether the statement needs more tokens. An invalid one needs only its closing brackets. */
  get isOpen(): boolean {
    return this.#skipped !== null || !(this.isInvalid || this.#states.some((state) => movesOf(state).canEnd));
  }

  /** Whether a semicolon would be part of the statement, instead of ending it. */
  get isInTrigger(): boolean {
    return this.#skipped?.type === "trigger";
  }

  read(token: Token): void {
    if (this.#skipped !== null) this.#skip(this.#skipped, token);
    else if (token.text === "(" && this.#after("(").length === 0) {
      this.#states = this.#after("()");
      this.#skipped = { type: "brackets", depth: 1 };
    } else {
      this.#states = this.#afterToken(token);
      const behindTrigger = this.#after("triggerBody");
      if (behindTrigger.length === 0) return;
      this.#states = behindTrigger;
      this.#skipped = { type: "trigger", isBehindSemicolon: false };
    }
  }

  #skip(skipped: Skipped, token: Token): void {
    if (skipped.type === "trigger") {
      if (skipped.isBehindSemicolon && keywordOf(token) === "END") this.#skipped = null;
      skipped.isBehindSemicolon = token.text === ";";
      return;
    }
    if (token.text === "(") skipped.depth++;
    if (token.text === ")") skipped.depth--;
    if (skipped.depth === 0) this.#skipped = null;
  }

  #afterToken(token: Token): readonly State[] {
    const { type, text } = token;
    if (type === "number") return this.#after("number");
    if (type === "sign") return this.#after(text === "|" ? "bar" : text);
    const keyword = keywordOf(token);
    if (contextualWords.has(keyword)) return this.#after(keyword, "name");
    const states = this.#after(keyword);
    return states.length > 0 || reservedWords.has(keyword) ? states : this.#after("name");
  }

  /** Returns the states behind any of these symbols. */
  #after(...symbols: readonly string[]): readonly State[] {
    const states = new Set<State>();
    for (const state of this.#states)
      for (const symbol of symbols) for (const next of movesOf(state).bySymbol.get(symbol) ?? []) states.add(next);
    return [...states];
  }
}
