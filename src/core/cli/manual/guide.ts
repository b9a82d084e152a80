import { type ListedOption, nodeFlags, optionsText } from "../../config/mod.ts";

export interface DocumentedCommand {
  /** Words after the name, for the help. */
  readonly usage: string;
  readonly sentence: string;
  /** Loads the options. Absent: there are none. */
  options?(): Promise<readonly ListedOption[]>;
  /** What the help says in place of a long list of options. */
  readonly optionsSummary?: string;
  /** The words that may follow. Absent: paths or other free text. */
  readonly words?: readonly string[];
}

export interface GuideCommand {
  /** Empty: a node, which runs without a command. */
  readonly name: string;
  readonly usage: string;
  readonly sentence: string;
  /** The same list as the node's if the command takes its flags. */
  readonly options: readonly ListedOption[];
  readonly words: readonly string[];
}

/** Everything that can be written on the program's command line. */
export interface Guide {
  readonly node: GuideCommand;
  readonly commands: readonly GuideCommand[];
  /** Other names of the program, each with the command that it stands for. Empty: a node. */
  readonly programs: Readonly<Record<string, string>>;
}

/** Reads the guide from a table of commands. `programs`: see `Guide`. */
export async function readGuide(
  commands: Readonly<Record<string, DocumentedCommand>>,
  programs: Guide["programs"],
): Promise<Guide> {
  const node = {
    name: "",
    usage: "[flags] [DIR]",
    sentence: "Run a node. DIR holds its data, by default ./quolite-data.",
    options: supported(nodeFlags),
    words: [],
  };
  const described = Object.entries(commands).map(async ([name, { usage, sentence, options, words = [] }]) => {
    const listed = (await options?.()) ?? [];
    return {
      name,
      usage,
      sentence,
      options: listed === nodeFlags ? node.options : supported(listed),
      words: name === "help" ? Object.keys(commands) : words,
    };
  });
  return { node, commands: await Promise.all(described), programs };
}

const supported = (options: readonly ListedOption[]): readonly ListedOption[] =>
  options.filter(({ withoutEffect }) => withoutEffect === undefined);

/** Returns the text of `quolite help`. */
export function overview(commands: Readonly<Record<string, DocumentedCommand>>): string {
  const entries = Object.entries(commands).map(
    ([name, { usage, sentence }]) => `  ${`quolite ${name} ${usage}`.trimEnd()}\n        ${sentence}\n`,
  );
  return `quolite: a fault-tolerant SQL database on SQLite, served over HTTP.

  quolite [flags] [DIR]
        Run a node. DIR holds its data, by default ./quolite-data. quolite -h lists the flags.
${entries.join("")}`;
}

/** Returns the text of `quolite help COMMAND`. */
export async function commandHelp(
  name: string,
  { usage, sentence, options, optionsSummary }: DocumentedCommand,
): Promise<string> {
  const details = optionsSummary ?? optionsText((await options?.()) ?? []);
  return `Usage: ${`quolite ${name} ${usage}`.trimEnd()}\n\n${sentence}\n${details && `\n${details}`}`;
}
