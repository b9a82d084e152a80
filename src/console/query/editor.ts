/** The editor for SQL. It lives in a shadow root, since the page's policy forbids CodeMirror's styles in the document. */

import {
  acceptCompletion,
  autocompletion,
  closeBrackets,
  closeBracketsKeymap,
  closeCompletion,
  completionKeymap,
} from "@codemirror/autocomplete";
import { history, historyKeymap, standardKeymap, toggleComment } from "@codemirror/commands";
import { bracketMatching, HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { Compartment, type Extension, Prec } from "@codemirror/state";
import { EditorView, keymap, placeholder } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { type Statement, splitStatements, statementAt } from "../sql/statements.ts";
import type { Table } from "../sql/table.ts";
import { languageOf } from "./completion.ts";

const colours = HighlightStyle.define([
  { tag: tags.keyword, color: "var(--accent)" },
  { tag: tags.string, color: "var(--string)" },
  { tag: [tags.number, tags.bool, tags.null], color: "var(--number)" },
  { tag: tags.comment, color: "var(--quiet)" },
]);

const theme = EditorView.theme({
  "&": { height: "100%", fontSize: "var(--code-size)" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", fontVariantLigatures: "none", lineHeight: "1.65", overflow: "auto" },
  ".cm-content": { padding: "12px 0", caretColor: "var(--accent) !important" },
  ".cm-line": { padding: "0 16px" },
  ".cm-placeholder": { color: "var(--quiet)" },
  "&.cm-focused .cm-matchingBracket": { background: "var(--soft)" },
  "&.cm-focused .cm-nonmatchingBracket": { background: "none" },
  ".cm-tooltip": {
    background: "var(--back)",
    border: "1px solid var(--line)",
    borderRadius: "8px",
    boxShadow: "var(--shadow)",
    padding: "4px",
  },
  ".cm-tooltip.cm-tooltip-autocomplete > ul": { fontFamily: "var(--sans)", maxHeight: "16em" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li": { padding: "5px 8px", borderRadius: "5px" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li[aria-selected]": { background: "var(--soft)", color: "var(--text)" },
  ".cm-completionMatchedText": { textDecoration: "none", fontWeight: "600" },
  ".cm-completionDetail": { color: "var(--quiet)", fontStyle: "normal", marginLeft: "12px" },
});

const editorLook: Extension = [syntaxHighlighting(colours), theme];

interface Listeners {
  readonly onText: (text: string) => void;
  readonly onRun: (isAll: boolean) => void;
}

/** Replaces a selection by typed text. Chromium would do that with inline styles, which the page's policy refuses. */
const typingOverSelection = EditorView.domEventHandlers({
  beforeinput({ inputType, data }, view) {
    if (inputType !== "insertText" || data === null || view.state.selection.main.empty) return false;
    view.dispatch(view.state.replaceSelection(data), { userEvent: "input.type", scrollIntoView: true });
    return true;
  },
});

export class Editor {
  readonly #view: EditorView;
  readonly #language = new Compartment();

  constructor(host: HTMLElement, text: string, { onText, onRun }: Listeners) {
    const root = host.attachShadow({ mode: "open", delegatesFocus: true });
    const running = (isAll: boolean) => (view: EditorView) => {
      closeCompletion(view);
      onRun(isAll);
      return true;
    };
    const keys = [
      { key: "Mod-Enter", run: running(false), shift: running(true) },
      // Enter always begins a new line, so a finished word never turns into a suggestion.
      { key: "Tab", run: acceptCompletion },
      ...completionKeymap.filter(({ key }) => key !== "Enter"),
      { key: "Mod-/", run: toggleComment },
    ];
    this.#view = new EditorView({
      root,
      parent: root,
      doc: text,
      selection: { anchor: text.replaceAll("\r\n", "\n").length },
      extensions: [
        Prec.highest(keymap.of(keys)),
        history(),
        bracketMatching(),
        closeBrackets(),
        autocompletion({ icons: false, defaultKeymap: false }),
        this.#language.of(languageOf([])),
        editorLook,
        typingOverSelection,
        placeholder("SELECT …"),
        EditorView.lineWrapping,
        EditorView.contentAttributes.of({ "aria-label": "SQL", tabindex: "0" }),
        keymap.of([...closeBracketsKeymap, ...historyKeymap, ...standardKeymap]),
        EditorView.updateListener.of(({ docChanged, state }) => docChanged && onText(state.doc.toString())),
      ],
    });
    // The host passes its focus to the first element in it.
    this.#view.scrollDOM.addEventListener("focus", () => this.focus());
  }

  /** Returns all statements, or else the selected ones, or else the one at the cursor. */
  statements(isAll: boolean): readonly Statement[] {
    const { state } = this.#view;
    const { from, to } = state.selection.main;
    if (isAll || from < to) return splitStatements(isAll ? state.doc.toString() : state.sliceDoc(from, to));
    const statement = statementAt(state.doc.toString(), from);
    return statement === undefined ? [] : [statement];
  }

  /** Replaces the text. Ctrl+Z brings the old one back. */
  setText(text: string): void {
    const { state } = this.#view;
    const insert = state.toText(text);
    if (!insert.eq(state.doc))
      this.#view.dispatch({ changes: { from: 0, to: state.doc.length, insert }, selection: { anchor: insert.length } });
  }

  setTables(tables: readonly Table[]): void {
    this.#view.dispatch({ effects: this.#language.reconfigure(languageOf(tables)) });
  }

  focus(): void {
    this.#view.focus();
  }

  destroy(): void {
    this.#view.destroy();
  }
}
