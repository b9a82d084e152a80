import type { VNode } from "preact";
import { type Choices, isWorkbook, type Source, separators } from "../../core/tabular/reading/mod.ts";

interface SelectProps<T> {
  readonly label: string;
  readonly options: readonly T[];
  readonly names?: readonly string[];
  readonly value: T | undefined;
  readonly set: (value: T) => void;
  readonly isLabelHidden?: boolean;
}

export function Select<T>({ label, options, names, value, set, isLabelHidden }: SelectProps<T>): VNode {
  return (
    <label>
      <span class={isLabelHidden ? "unseen" : ""}>{label}</span>
      <select
        value={value === undefined ? -1 : options.indexOf(value)}
        onChange={({ currentTarget }) => {
          const option = options[currentTarget.selectedIndex];
          if (option !== undefined) set(option);
        }}
      >
        {options.map((option, at) => (
          <option key={at} value={at}>
            {names?.[at] ?? String(option)}
          </option>
        ))}
      </select>
    </label>
  );
}

const encodings = [
  "utf-8",
  "utf-16le",
  "utf-16be",
  "windows-1252",
  "windows-1250",
  "windows-1251",
  "macintosh",
  "shift_jis",
  "gb18030",
  "big5",
  "euc-kr",
];

interface Props {
  readonly source: Source;
  readonly used: Choices;
  readonly choose: (choices: Choices) => void;
}

/** The controls that correct what the import has guessed. */
export const ImportChoices = ({ source, used, choose }: Props): VNode => (
  <>
    {!isWorkbook(source) ? (
      <>
        <Select
          label="Separator"
          options={separators}
          names={["comma", "semicolon", "tab", "bar"]}
          value={used.separator}
          set={(separator) => choose({ separator })}
        />
        <Select label="Encoding" options={encodings} value={used.encoding} set={(encoding) => choose({ encoding })} />
        <Select
          label="Values"
          options={[false, true]}
          names={["guess", "lossless"]}
          value={used.isLossless ?? false}
          set={(isLossless) => choose({ isLossless, mark: undefined, dates: undefined })}
        />
      </>
    ) : (
      <Select
        label="Sheet"
        options={[...source.keys()]}
        names={source.map(({ name, isHidden }) => (isHidden ? `${name} (hidden)` : name))}
        value={used.page ?? 0}
        set={(page) => choose({ page, skip: undefined })}
      />
    )}
    {!used.isLossless && (
      <>
        <Select
          label="Decimal mark"
          options={[".", ","] as const}
          names={["point", "comma"]}
          value={used.mark}
          set={(mark) => choose({ mark })}
        />
        <Select<Choices["dates"] | "guess">
          label="Dates"
          options={["guess", "dmy", "mdy", "keep"] as const}
          names={["guess", "day first", "month first", "keep"]}
          value={used.dates ?? "guess"}
          set={(dates) => choose({ dates: dates === "guess" ? undefined : dates })}
        />
      </>
    )}
    <Select
      label="Header"
      options={[true, false]}
      names={["first row", "none"]}
      value={used.hasHead}
      set={(hasHead) => choose({ hasHead })}
    />
    <label>
      Skip lines
      <input
        type="number"
        min={0}
        placeholder="guess"
        value={used.skip ?? ""}
        onInput={({ currentTarget: { value } }) =>
          choose({ skip: /^\d{1,9}$/.test(value) ? Number(value) : undefined })
        }
      />
    </label>
  </>
);
