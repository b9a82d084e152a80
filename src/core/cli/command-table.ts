import { listFlags, nodeFlags } from "../config/mod.ts";
import type { Program, RuntimePorts } from "../ports/mod.ts";
import { repairNode } from "../server/mod.ts";
import { LineLog } from "./line-log.ts";
import type { DocumentedCommand } from "./manual/mod.ts";
import { readNodeConfig, runVersion, stopSignal } from "./node-config.ts";
import { keyOptions, keyUsage, runKey } from "./run-key.ts";
import { type Described, runCompletion, runHelp, runMan } from "./run-manual.ts";

/** Takes a damaged node out of its cluster. Returns the exit code. */
async function runRepair(ports: RuntimePorts, args: readonly string[]): Promise<number> {
  const { process: system, clock } = ports;
  const log = new LineLog(system, clock);
  const { commandHelp } = await import("./manual/mod.ts");
  const help = await commandHelp("repair", commands.repair);
  const config = readNodeConfig(ports, args, log, () => help);
  if (typeof config === "number") return config;
  if (config.join.length === 0) {
    system.writeLog("fatal: repair needs -join: this node must first be removed from its cluster\n");
    return 1;
  }
  const repaired = await repairNode(ports, config, log, stopSignal(ports, log));
  if (!repaired.ok) log.log(system.program, repaired.error);
  return repaired.ok ? 0 : 1;
}

/** A command of `quolite`: its first word. */
interface Command extends DocumentedCommand {
  /** Runs the command with the words after its name. Returns the exit code. */
  run(ports: RuntimePorts, args: readonly string[]): Promise<number>;
}

/** All commands. Help, shell completions and the man page are made of this table. */
export const commands = {
  sql: {
    usage: "[-url URL] [-db NAME] [options] [SQL]",
    sentence: "Open a shell for a running node, or run SQL there.",
    options: async () => (await import("./shell/mod.ts")).shellOptions,
    run: async (ports, args) => (await import("./shell/mod.ts")).runShell(ports, args),
  },
  migrate: {
    usage: "[flags] DIR",
    sentence: "Apply a directory of SQL files to one database of a running node, or to many.",
    options: async () => listFlags((await import("./migrate/mod.ts")).migrateOptions),
    run: async (ports, args) => (await import("./migrate/mod.ts")).runMigrate(ports, args),
  },
  bench: {
    usage: "[flags] SQL",
    sentence: "Measure how fast a running node answers a statement.",
    options: async () => listFlags((await import("./bench/mod.ts")).benchOptions),
    run: async (ports, args) => (await import("./bench/mod.ts")).runBench(ports, args),
  },
  key: {
    usage: keyUsage,
    sentence: "Print a new secret for -cluster-key, or the administrator's token or CA of an existing one.",
    options: async () => listFlags(keyOptions),
    run: runKey,
  },
  check: {
    usage: "[-salvage FILE] [DIR]",
    sentence: "Check the data directory of a stopped node: log, checksums and database.",
    options: async () => listFlags((await import("./inspect/mod.ts")).checkOptions),
    run: async (ports, args) => (await import("./inspect/mod.ts")).runCheck(ports, args),
  },
  peers: {
    usage: "[-json] [DIR]",
    sentence: "List the nodes of a stopped node's cluster.",
    options: async () => listFlags((await import("./inspect/mod.ts")).peersOptions),
    run: async (ports, args) => (await import("./inspect/mod.ts")).runPeers(ports, args),
  },
  restore: {
    usage: "[-timestamp TIME | -txid TXID] (-o FILE | -verify) URL",
    sentence: "Write a database file from a replica, or check a backup. quolite restore -list URL shows its states.",
    options: async () => listFlags((await import("./restore/mod.ts")).restoreOptions),
    run: async (ports, args) => (await import("./restore/mod.ts")).runRestore(ports, args),
  },
  repair: {
    usage: "-join HOST:PORT,… [flags] [DIR]",
    sentence: "Take a damaged node out of its cluster and set its data aside, so that it can join anew.",
    options: async () => nodeFlags,
    optionsSummary: `Stop the node, and pass the flags that it runs with, such as -cluster-key. quolite -h lists them.
-join names the Raft addresses of other members, and is required.\n`,
    run: runRepair,
  },
  completion: {
    usage: "bash|zsh|fish",
    sentence: "Print a script with which a shell completes these commands and their flags.",
    words: ["bash", "zsh", "fish"],
    run: (ports, args): Promise<number> => runCompletion(ports, args, described()),
  },
  man: {
    usage: "",
    sentence: "Print the manual page, for man -l -.",
    run: (ports): Promise<number> => runMan(ports, described()),
  },
  version: {
    usage: "",
    sentence: "Print the version.",
    run: runVersion,
  },
  help: {
    usage: "[COMMAND]",
    sentence: "Show this list, or the options of a command.",
    run: (ports, args): Promise<number> => runHelp(ports, args, described()),
  },
} as const satisfies Readonly<Record<string, Command>>;

export type CommandName = keyof typeof commands;
export const commandNames = Object.keys(commands) as readonly CommandName[];

/** Commands that the program runs if it is started under these names. */
export const commandOfProgram: Readonly<Partial<Record<Program, CommandName>>> = { rqlite: "sql", rqbench: "bench" };

const described = (): Described => ({ commands, programs: commandOfProgram });
