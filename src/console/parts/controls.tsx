/** Small controls that several views have. */
import type { ComponentChildren, VNode } from "preact";
import { lacksMajority } from "../client/connection.ts";

const isMac = /Mac|iPhone|iPad/.test(navigator.userAgent);

/** Returns whether Ctrl is held, or ⌘ on a Mac. */
export const hasModifier = (event: KeyboardEvent): boolean => (event.ctrlKey || event.metaKey) && !event.altKey;

/** Returns whether a letter is pressed with Ctrl. On a keyboard without Latin letters its place counts. */
export const isShortcut = (event: KeyboardEvent, letter: "K" | "S"): boolean =>
  hasModifier(event) && (/^[ -~]/.test(event.key) ? event.key.toUpperCase() === letter : event.code === `Key${letter}`);

/** The hint at a key with Ctrl. */
export const Shortcut = ({ name }: { readonly name: string }): VNode => (
  // biome-ignore lint/a11y/noAriaHiddenOnFocusable: a hint takes no focus.
  <kbd aria-hidden="true">{isMac ? `⌘${name}` : `Ctrl ${name}`}</kbd>
);

interface ButtonProps {
  readonly kind?: "main" | "danger" | "plain" | "link" | "text";
  readonly onClick: () => void;
  /** A busy button ignores clicks, but keeps the focus. */
  readonly isBusy?: boolean;
  readonly isPressed?: boolean;
  readonly label?: string;
  readonly title?: string;
  readonly class?: string;
  readonly children: ComponentChildren;
}

export const Button = ({ kind = "plain", onClick, isBusy = false, ...rest }: ButtonProps): VNode => (
  <button
    type="button"
    class={`${kind} ${rest.class ?? ""}`}
    aria-disabled={isBusy || undefined}
    aria-pressed={rest.isPressed}
    aria-label={rest.label}
    title={rest.title}
    onClick={() => isBusy || onClick()}
  >
    {rest.children}
  </button>
);

export const LiveSwitch = ({ isOn, set }: { readonly isOn: boolean; readonly set: (isOn: boolean) => void }): VNode => (
  <Button kind="text" class="live" isPressed={isOn} onClick={() => set(!isOn)}>
    <i class={isOn && !lacksMajority.value ? "dot" : "dot idle"} />
    {isOn && lacksMajority.value ? "Waiting" : "Live"}
  </Button>
);

interface ChoiceProps {
  readonly options: readonly string[];
  readonly chosen: number;
  readonly choose: (index: number) => void;
}

/** Buttons of which one is pressed. */
export const Choice = ({ options, chosen, choose }: ChoiceProps): VNode => (
  <div class="choice">
    {options.map((option, index) => (
      <Button key={index} kind="text" isPressed={index === chosen} onClick={() => choose(index)}>
        {option}
      </Button>
    ))}
  </div>
);

interface FileButtonProps {
  readonly class: string;
  readonly take: (file: File) => void;
  readonly children: ComponentChildren;
}

export const FileButton = ({ class: look, take, children }: FileButtonProps): VNode => (
  <label class={`file ${look}`}>
    {children}
    <input
      type="file"
      class="unseen"
      onChange={({ currentTarget }) => {
        const file = currentTarget.files?.[0];
        if (file !== undefined) take(file);
        // The same file may be chosen again.
        currentTarget.value = "";
      }}
    />
  </label>
);

export const Fault = ({ text }: { readonly text: string | null | undefined }): VNode | null =>
  text == null ? null : (
    <p class="fault" role="alert">
      {text}
    </p>
  );

export const Empty = ({ children }: { readonly children: ComponentChildren }): VNode => (
  <div class="empty">{children}</div>
);
