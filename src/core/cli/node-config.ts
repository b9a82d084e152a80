import { type Config, hostEnvironmentOf, parseCommandLine, versionLine } from "../config/mod.ts";
import type { Logger, RuntimePorts } from "../ports/mod.ts";

/** Prints the version (`quolite version`). Returns the exit code. */
export async function runVersion(ports: RuntimePorts): Promise<0> {
  const { process: system } = ports;
  system.writeOut(`${versionLine(system.program, hostEnvironmentOf(ports))}\n`);
  return 0;
}

/**
 * Returns the configuration that a node's flags describe. Otherwise prints the reason or the help, and returns the exit code.
 * `help` returns the command's help. As `rqlited`, the program prints only the flags, and to stderr.
 */
export function readNodeConfig(
  ports: RuntimePorts,
  args: readonly string[],
  log: Logger,
  help: () => string,
): Config | number {
  const { process: system } = ports;
  const { program } = system;
  const commandLine = parseCommandLine(args, program, hostEnvironmentOf(ports));
  if (commandLine.type === "run") return commandLine.config;
  if (commandLine.logged) log.log(program, commandLine.error);
  else if (commandLine.isHelp) system.writeOut(help());
  else system.writeLog(commandLine.error);
  return commandLine.code;
}

/** Returns a signal that aborts once the process is asked to stop. */
export function stopSignal({ process: system }: RuntimePorts, log: Logger): AbortSignal {
  const stopping = new AbortController();
  system.onSignal((signal) => {
    log.log(system.program, `received signal "${signal === "SIGINT" ? "interrupt" : "terminated"}"`);
    stopping.abort();
  });
  return stopping.signal;
}
