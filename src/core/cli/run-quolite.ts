import { done, failed, nearest, type Outcome } from "../base/mod.ts";
import { dataDirArgument } from "../config/mod.ts";
import type { Program, RuntimePorts } from "../ports/mod.ts";
import type { NodeSizes } from "../server/mod.ts";
import { type CommandName, commandNames, commandOfProgram, commands } from "./command-table.ts";
import { runNode } from "./run-node.ts";

/** A command with its arguments. Null runs a node. */
interface ChosenCommand {
  readonly name: CommandName | null;
  readonly args: readonly string[];
}

/** Commands of other programs, and what to write instead. Otherwise these words would become data directories. */
const foreign: Readonly<Record<string, string>> = {
  run: "quolite alone runs a node",
  serve: "quolite alone runs a node",
  server: "quolite alone runs a node",
  start: "quolite alone runs a node",
  status: "quolite sql shows the status with .status",
  shell: "quolite sql is the shell",
  backup: "quolite sql writes one with .backup FILE",
};

/** Words that read like commands, but are valid names of data directories. They only get a hint. */
const hints: ReadonlyMap<string, string> = new Map([
  ...commandNames.map(
    (name) => [name, `for the command, which comes before its flags, see quolite help ${name}`] as const,
  ),
  ...Object.entries(foreign),
  ["init", "there is no command init, because a node creates its data directory when it first starts"],
  ["stop", "to stop a node instead, press Ctrl-C or send it SIGTERM"],
  ["dump", "to dump a database instead, write quolite sql .dump"],
  ["import", "to import a file instead, write quolite sql '.import FILE'"],
  ["console", "every node serves the web console, by default at http://localhost:4001/console/"],
]);

/** Returns a hint if the data directory on a node's command line may have been meant as a command. */
export function directoryHint(args: readonly string[]): string | null {
  const dir = dataDirArgument(args);
  const hint = hints.get(dir ?? "");
  return hint === undefined ? null : `running a node in ./${dir}; ${hint}`;
}

/**
 * Returns the command that a command line begins with. `rqlited` has no commands. `exists` returns whether a file exists. The
 * error is for the user.
 */
export function chooseCommand(
  program: Program,
  words: readonly string[],
  exists: (path: string) => boolean,
): Outcome<ChosenCommand> {
  const fixed = commandOfProgram[program];
  if (fixed !== undefined || program !== "quolite") return done({ name: fixed ?? null, args: words });
  const [first = "", ...args] = words;
  const name = commandNames.find((one) => one === first);
  // A word alone starts the node whose data directory has that name.
  const isDirectory = args.length === 0 && exists(`${name}/lock`);
  if (name !== undefined && !isDirectory) return done({ name, args });
  if (name !== undefined || !/^\w+$/.test(first) || exists(first)) return done({ name: null, args: words });
  const similar = nearest(first, commandNames);
  const way = Object.hasOwn(foreign, first)
    ? `${foreign[first]}.`
    : similar === null
      ? null
      : `did you mean ${similar}?`;
  if (way === null) return done({ name: null, args: words });
  // Otherwise a typing error would create a database.
  return failed(
    `there is no command ${first}; ${way} To keep a database in a directory of this name, write ./${first}`,
  );
}

/**
 * Runs the program from its command line to its exit code. Returns only if `Process.exit` does. `sizes`: smaller ones for tests
 * of nodes.
 */
export async function runQuolite(ports: RuntimePorts, sizes?: NodeSizes): Promise<void> {
  const { process: system, files } = ports;
  const chosen = chooseCommand(system.program, system.commandLine, (path) => files.exists(path));
  if (!chosen.ok) {
    system.writeLog(`fatal: ${chosen.error}\n`);
    return system.exit(1);
  }
  const { name, args } = chosen.value;
  const hint = name === null && system.program === "quolite" ? directoryHint(args) : null;
  if (hint !== null) system.writeLog(`${hint}\n`);
  system.exit(await (name === null ? runNode(ports, args, sizes) : commands[name].run(ports, args)));
}
