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
  const chosen = (options as readonly unknown[]).indexOf(value);
  return (
    <label>
      <span class={isLabelHidden ? "unseen" : ""}>{label}</span>
      <select
        value={chosen}
        onChange={({ currentTarget }) => {
          for (const [at, option] of options.entries()) if (String(at) === currentTarget.value) set(option);
        }}
      >
        {chosen < 0 && <option value={chosen}>{String(value ?? "automatic")}</option>}
        {options.map((option, at) => (
          <option key={at} value={at}>
            {names?.[at] ?? String(option ?? "automatic")}
          </option>
        ))}
      </select>
    </label>
  );
}

const encodings = {
  "utf-8": "Unicode",
  "utf-16le": "Unicode",
  "utf-16be": "Unicode",
  "windows-1252": "Western",
  macintosh: "Western",
  "windows-1250": "Central European",
  "windows-1251": "Cyrillic",
  "windows-1253": "Greek",
  "windows-1254": "Turkish",
  "windows-1255": "Hebrew",
  "windows-1256": "Arabic",
  "windows-1257": "Baltic",
  "windows-874": "Thai",
  shift_jis: "Japanese",
  gb18030: "Chinese",
  big5: "Chinese",
  "euc-kr": "Korean",
};

interface Props {
  readonly source: Source;
  readonly used: Choices;
  readonly choose: (choices: Choices) => void;
}

/** The controls for the options of an import. Their labels are the names that its refusals use. */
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
        <Select
          label="Encoding"
          options={Object.keys(encodings)}
          names={Object.entries(encodings).map(([name, script]) => `${name} (${script})`)}
          value={used.encoding}
          set={(encoding) => choose({ encoding })}
        />
        <Select
          label="Values"
          options={[false, true]}
          names={["automatic", "lossless"]}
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
        <Select
          label="Dates"
          options={[undefined, "dmy", "mdy", "keep"] as const}
          names={["automatic", "dmy (day first)", "mdy (month first)", "keep"]}
          value={used.dates}
          set={(dates) => choose({ dates })}
        />
        <Select
          label="Footer"
          options={[undefined, "keep", "drop"] as const}
          value={used.footer}
          set={(footer) => choose({ footer })}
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
        placeholder="auto"
        value={used.skip ?? ""}
        onInput={({ currentTarget: { value } }) =>
          choose({ skip: /^\d{1,9}$/.test(value) ? Number(value) : undefined })
        }
      />
    </label>
  </>
);
