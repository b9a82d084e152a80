import type { Guide, GuideCommand } from "./guide.ts";

type Option = GuideCommand["options"][number];

export const completedShells = ["bash", "zsh", "fish"] as const;
type CompletedShell = (typeof completedShells)[number];

/** Returns a script that completes command lines of quolite, and of its other names. */
export function completionFor(shell: CompletedShell, guide: Guide): string {
  switch (shell) {
    case "bash":
      return bashScript(guide);
    case "zsh":
      return zshScript(guide);
    case "fish":
      return fishScript(guide);
  }
}

const namesOf = ({ programs }: Guide): string => ["quolite", ...Object.keys(programs)].join(" ");

/** Returns a text in single quotes, as all three shells read it. */
const quoted = (text: string): string => `'${text.replaceAll("'", "’")}'`;

/** Lines of a `case` by the program's name, which stands for a command. */
const programCases = ({ programs }: Guide, name: string): string =>
  Object.entries(programs)
    .map(([program, command]) => `    ${program}) ${name}=${command || "node"} ;;\n`)
    .join("");

/** The commands with options of their own, then the node, which stands for all others. */
const distinct = ({ node, commands }: Guide): readonly GuideCommand[] => [
  ...commands.filter(({ options }) => options !== node.options),
  { ...node, name: "*" },
];

/** Returns the script for bash, which completes names of files where the function finds nothing. */
function bashScript(guide: Guide): string {
  const cases = distinct(guide).map(({ name, options, words }) => {
    const choices = options.flatMap(({ names, choices = [] }) =>
      choices.length === 0 ? [] : [`        ${names.join("|")}) words="${choices.join(" ")}" ;;\n`],
    );
    const valued = options
      .filter(({ placeholder, choices }) => placeholder !== null && choices === undefined)
      .flatMap(({ names }) => names);
    const values = valued.length === 0 ? [] : [`        ${valued.join("|")}) words="" options="" ;;\n`];
    const cases = [...choices, ...values];
    return `    ${name})
      options="${options.flatMap(({ names }) => names).join(" ")}"
      words="${words.join(" ")}"
${cases.length === 0 ? "" : `      case $previous in\n${cases.join("")}      esac\n`}      ;;
`;
  });
  return `# Completion for bash. Written by: quolite completion bash
_quolite() {
  local current=\${COMP_WORDS[COMP_CWORD]} previous=\${COMP_WORDS[COMP_CWORD-1]} command=node options words
  # Bash takes the = of -flag=value for a word.
  if [ "$current" = = ]; then current=; elif [ "$previous" = = ]; then previous=\${COMP_WORDS[COMP_CWORD-2]}; fi
  case \${1##*/} in
${programCases(guide, "command")}    *) [ "$COMP_CWORD" -gt 1 ] && command=\${COMP_WORDS[1]} ;;
  esac
  case $command in
${cases.join("")}  esac
  if [ "$COMP_CWORD" = 1 ] && [ "\${1##*/}" = quolite ]; then words="${guide.commands.map(({ name }) => name).join(" ")}"; fi
  case $current in -*) words=$options ;; esac
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _quolite ${namesOf(guide)}
`;
}

function zshScript(guide: Guide): string {
  const { commands } = guide;
  const escaped = (text: string): string => text.replace(/[[\]:\\]/g, "\\$&");
  const specs = ({ names, placeholder, sentence, choices }: Option): readonly string[] => {
    const action = choices === undefined ? (isFile(placeholder) ? "_files" : " ") : `(${choices.join(" ")})`;
    const value = placeholder === null ? "" : `:${escaped(placeholder)}:${action}`;
    const others = names.length > 1 ? `(${names.join(" ")})` : "";
    return names.map((name) => {
      const joint = placeholder === null ? "" : /^-.$/.test(name) ? "+" : "=";
      return quoted(`${others}${name}${joint}[${escaped(sentence)}]${value}`);
    });
  };
  const cases = distinct(guide).map(({ name, options, words }) => {
    const rest = words.length > 0 ? `'*:word:(${words.join(" ")})'` : "'*:file:_files'";
    return `    ${name})\n      _arguments \\\n${options
      .flatMap(specs)
      .map((spec) => `        ${spec} \\\n`)
      .join("")}        ${rest} ;;\n`;
  });
  const described = commands.map(({ name, sentence }) => `      ${quoted(`${name}:${escaped(sentence)}`)}\n`);
  return `#compdef ${namesOf(guide)}
# Completion for zsh. Written by: quolite completion zsh
_quolite() {
  local command=node
  case $service in
${programCases(guide, "command")}    *)
      if (( CURRENT == 2 )) && [[ $words[2] != -* ]]; then
        local -a commands=(
${described.join("")}        )
        _describe command commands
        _files -/
        return
      fi
      if [[ $words[2] == (${commands.map(({ name }) => name).join("|")}) ]]; then
        command=$words[2]
        shift words
        (( CURRENT-- ))
      fi ;;
  esac
  case $command in
${cases.join("")}  esac
}
if [ "$funcstack[1]" = _quolite ]; then _quolite "$@"; else compdef _quolite ${namesOf(guide)}; fi
`;
}

function fishScript(guide: Guide): string {
  const { node, commands, programs } = guide;
  const lines = ["# Completion for fish. Written by: quolite completion fish"];
  const add = (program: string, condition: string, { options, words }: GuideCommand): void => {
    const start = `complete -c ${program}${condition === "" ? "" : ` -n ${quoted(condition)}`}`;
    if (words.length > 0) lines.push(`${start} -f -a ${quoted(words.join(" "))}`);
    for (const { names, placeholder, sentence, choices } of options) {
      const switches = names.map((name) =>
        name.startsWith("--") ? `-l ${name.slice(2)}` : `${name.length === 2 ? "-s" : "-o"} ${name.slice(1)}`,
      );
      const value = placeholder === null ? "" : isFile(placeholder) ? " -r" : " -x";
      const chosen = choices === undefined ? "" : ` -a ${quoted(choices.join(" "))}`;
      lines.push(`${start} ${switches.join(" ")}${value}${chosen} -d ${quoted(sentence)}`);
    }
  };
  const own = commands.filter(({ options }) => options !== node.options);
  const seen = `__fish_seen_subcommand_from ${own.map(({ name }) => name).join(" ")}`;
  for (const command of commands) {
    const { name, sentence } = command;
    lines.push(`complete -c quolite -n __fish_use_subcommand -a ${name} -d ${quoted(sentence)}`);
    if (own.includes(command)) add("quolite", `__fish_seen_subcommand_from ${name}`, command);
  }
  add("quolite", `not ${seen}`, node);
  for (const [program, name] of Object.entries(programs))
    add(program, "", commands.find((command) => command.name === name) ?? node);
  return `${lines.join("\n")}\n`;
}

const isFile = (placeholder: string | null): boolean => /FILE|PATH,/.test(placeholder ?? "");
