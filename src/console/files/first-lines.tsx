import type { VNode } from "preact";
import { type Choices, isWorkbook, type Source, startOf, textIn } from "../../core/tabular/reading/mod.ts";
import { lineOf } from "../parts/wording.ts";

const [linesShown, bytesRead] = [50, 200_000];

/** Returns the first lines that aren't empty, by their numbers. It doesn't parse text, since that may be what has failed. */
function firstLines(source: Source, { page = 0, encoding, skip = 0 }: Choices): ReadonlyMap<number, string> {
  const lines = isWorkbook(source)
    ? (source[page]?.lines() ?? [])
    : startOf(source, bytesRead, encoding)
        .split(/\r\n?|\n/)
        .map((text, at) => ({ number: at + 1, fields: [text] }));
  const found = new Map<number, string>();
  for (const { number, fields } of lines) {
    const texts = Array.from(fields, textIn);
    if (number > skip - linesShown / 2 && texts.join("").trim() !== "") found.set(number, texts.join(" | "));
    if (found.size === linesShown) break;
  }
  return found;
}

interface Props {
  readonly source: Source;
  readonly choices: Choices;
  readonly isOpen: boolean;
  readonly choose: (choices: Choices) => void;
}

/** The start of a file as it is written, in which the user picks the header row. */
export const FirstLines = ({ source, choices, isOpen, choose }: Props): VNode => (
  <details class="first-lines" open={isOpen}>
    <summary>Choose the header row</summary>
    <div role="radiogroup" aria-label="Header row">
      {[...firstLines(source, choices)].map(([number, text]) => (
        <label key={number} class={number <= (choices.skip ?? 0) ? "quiet" : ""}>
          <input
            type="radio"
            name="header"
            checked={choices.skip === number - 1}
            onChange={() => choose({ skip: number - 1, hasHead: true })}
          />
          <small>{number}</small> <code>{lineOf(text, 200)}</code>
        </label>
      ))}
    </div>
  </details>
);
