import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { Dialog } from "./dialog.tsx";

export interface Target {
  readonly name: string;
  readonly hint: string;
  readonly link: string;
}

interface Props {
  readonly label: string;
  readonly placeholder: string;
  readonly listLabel: string;
  /** A remark below the targets, or null. */
  readonly remark?: string | null;
  targetsFor(text: string): readonly Target[];
  typed?(text: string): void;
  open(target: Target): void;
  close(): void;
}

/** A dialog that finds something by its name. */
export function Finder({ label, placeholder, listLabel, remark = null, targetsFor, typed, open, close }: Props): VNode {
  const text = useSignal("");
  const chosen = useSignal(0);
  const targets = targetsFor(text.value);

  function onKeyDown(event: KeyboardEvent): void {
    const target = targetsFor(text.peek())[chosen.peek()];
    if (event.key === "Enter" && target !== undefined) open(target);
    else if (event.key === "ArrowDown") chosen.value = Math.min(targets.length - 1, chosen.peek() + 1);
    else if (event.key === "ArrowUp") chosen.value = Math.max(0, chosen.peek() - 1);
    else return;
    event.preventDefault();
  }

  return (
    <Dialog label={label} class="palette" close={close}>
      <input
        role="combobox"
        aria-label={label}
        aria-expanded
        aria-controls="targets"
        aria-activedescendant={targets.length > 0 ? `target-${chosen.value}` : undefined}
        placeholder={placeholder}
        spellcheck={false}
        onKeyDown={onKeyDown}
        onInput={({ currentTarget }) => {
          [text.value, chosen.value] = [currentTarget.value, 0];
          typed?.(currentTarget.value);
        }}
      />
      <div id="targets" role="listbox" aria-label={listLabel}>
        {targets.map((target, at) => (
          <div
            key={target.link}
            id={`target-${at}`}
            role="option"
            tabIndex={-1}
            aria-selected={at === chosen.value}
            onMouseDown={() => open(target)}
          >
            <span>{target.name}</span> <small>{target.hint}</small>
          </div>
        ))}
      </div>
      {(remark !== null || targets.length === 0) && <p>{remark ?? "Nothing has this name."}</p>}
    </Dialog>
  );
}
