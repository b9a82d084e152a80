import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useId, useRef } from "preact/hooks";
import { type BlobValue, bytesOf, cutBytes, isBlob, textOf, type Value } from "../../core/tabular/writing/mod.ts";
import { fieldBytesMax } from "../client/statements.ts";
import { download } from "../files/download.ts";
import { Button, FileButton } from "../parts/controls.tsx";
import { formatOf, lineOf, sizeText } from "../parts/wording.ts";
import type { Column } from "../sql/table.ts";
import { blobOf, expectsNumber, isSame, typedValue, withLineEnds } from "../sql/values.ts";
import { complain } from "../state/notice.ts";
import { labelText, rowsLink } from "./reference-value.tsx";
import { ValueInput } from "./value-input.tsx";

interface Props {
  readonly column: Column;
  /** Undefined in a new row, while the column has its default. */
  readonly value: Value | undefined;
  readonly isPending: boolean;
  /** Null: the value can't be changed. */
  readonly set: ((value: Value | undefined) => void) | null;
  readonly isNew: boolean;
}

function Picture({ value, name }: { readonly value: BlobValue; readonly name: string }): VNode | null {
  const format = formatOf(value).toLowerCase();
  const isShown = ["png", "jpeg", "gif", "webp"].includes(format) && value.bytes === undefined;
  return isShown ? <img alt={name} src={`data:image/${format};base64,${value.blob}`} /> : null;
}

function BlobField({ column: { name }, value = null, set }: Props): VNode {
  async function take(file: File): Promise<void> {
    if (file.size > fieldBytesMax)
      throw new Error(`The console takes files of up to ${sizeText(fieldBytesMax)} for a BLOB.`);
    set?.(blobOf(new Uint8Array(await file.arrayBuffer())));
  }
  const whole = isBlob(value) && value.bytes === undefined ? value : null;
  return (
    <div>
      {whole && <Picture value={whole} name={name} />}
      <p class="blob">
        <span class="quiet">{whole !== null && whole.blob.length <= 24 ? textOf(whole) : lineOf(value)}</span>
        {whole && (
          <Button
            kind="link"
            onClick={() =>
              download(`${name}.${formatOf(whole).replace("BLOB", "bin").toLowerCase()}`, [bytesOf(whole)])
            }
          >
            Download
          </Button>
        )}
        {set && (
          <FileButton class="link" take={(file) => void take(file).catch(complain)}>
            Choose a file
          </FileButton>
        )}
      </p>
    </div>
  );
}

/** Says what a new row gets in a column that is left empty. */
function fallbackOf({ defaultSql, isGenerated, isKey, isRequired, type }: Column): string {
  if (defaultSql != null) return defaultSql;
  if (isGenerated || (isKey && /^integer$/i.test(type))) return "automatic";
  return isRequired ? "required" : "NULL";
}

function FieldHeader({ column, value, isPending, set, id }: Props & { readonly id: string }): VNode {
  const stored = value ?? null;
  const isCut = cutBytes(stored) !== null;
  return (
    <header>
      <label for={id}>{column.name}</label>
      {set !== null && isPending && (
        <Button kind="link" class="on-hover" label={`Take back: ${column.name}`} onClick={() => set(undefined)}>
          Take back
        </Button>
      )}
      {set !== null && stored !== null && !column.isRequired && !column.isKey && (
        <Button kind="link" class="on-hover" label={`Set NULL: ${column.name}`} onClick={() => set(null)}>
          Set NULL
        </Button>
      )}
      {column.reference !== null && stored !== null ? (
        <a href={rowsLink(column.reference, stored)}>{labelText(column.reference, stored) || column.reference.table}</a>
      ) : (
        <small>
          {isCut && !isBlob(stored) ? `start of ${sizeText(cutBytes(stored) ?? 0)}` : column.type.toLowerCase()}
        </small>
      )}
    </header>
  );
}

/** One column of a row in the panel. */
export function Field(props: Props): VNode {
  const { column, value, isPending, set, isNew } = props;
  const id = useId();
  // The typed text stays while it means the value: "1." is not yet "1.5".
  const typed = useSignal<{ readonly text: string; readonly value: Value | undefined } | null>(null);
  const stored = value ?? null;
  const text = typed.value !== null && isSame(typed.value.value, value) ? typed.value.text : textOf(stored);
  // A field keeps its kind while somebody types in it.
  const takesLines = useRef(false);
  if (typed.value === null)
    takesLines.current = /[\r\n]/.test(text) || (column.reference === null && !expectsNumber(column.type, stored));
  const isCut = cutBytes(stored) !== null;

  function onText(entered: string): void {
    typed.value = {
      text: entered,
      value:
        isNew && entered === "" ? undefined : typedValue(withLineEnds(entered, textOf(stored)), column.type, stored),
    };
    set?.(typed.value.value);
  }

  const attributes = {
    id,
    class: isPending ? "pending" : "",
    placeholder: value === undefined ? fallbackOf(column) : lineOf(stored, 0),
    readOnly: set === null || isCut,
  };
  return (
    <div class="field">
      <FieldHeader {...props} id={id} />
      {isBlob(stored) || (stored === null && /BLOB/i.test(column.type)) ? (
        <BlobField {...props} />
      ) : takesLines.current ? (
        <textarea
          {...attributes}
          rows={text.length > 40 ? 5 : Math.min(5, text.split("\n").length)}
          value={text}
          spellcheck={false}
          onInput={({ currentTarget }) => onText(currentTarget.value)}
        />
      ) : (
        <ValueInput
          text={text}
          reference={column.reference}
          onText={onText}
          onPick={() => undefined}
          attributes={attributes}
        />
      )}
    </div>
  );
}
