import { done, failed, type Outcome, protocolTexts } from "../../base/mod.ts";
import type { Process } from "../../ports/mod.ts";

type System = Pick<Process, "os" | "env" | "launch">;

/** Returns the address of a database's console for a browser, without credentials. */
export function consoleUrl(address: string, database: string | null): string {
  const url = new URL(address);
  // Browsers refuse the unspecified addresses.
  if (url.hostname === "0.0.0.0" || url.hostname === "[::]") url.hostname = "localhost";
  const query =
    database === null || database === protocolTexts.defaultDatabase ? "" : `?db=${encodeURIComponent(database)}`;
  return url.origin + url.pathname + query;
}

/** Returns the commands that may open a URL. `BROWSER` lists commands between colons, in which `%s` stands for the URL. */
function browserCommands(system: System, url: string): readonly (readonly string[])[] {
  if (system.os === "darwin") return [["open", url]];
  if (system.os === "windows") return [["rundll32", "url.dll,FileProtocolHandler", url]];
  const chosen = (system.env("BROWSER") ?? "").split(":").filter((command) => command.trim() !== "");
  if (chosen.length === 0) return system.env("DISPLAY") || system.env("WAYLAND_DISPLAY") ? [["xdg-open", url]] : [];
  return chosen.map((command) => {
    const words = command.trim().split(/\s+/);
    return command.includes("%s") ? words.map((word) => word.replaceAll("%s", () => url)) : [...words, url];
  });
}

/** Starts the first browser that can be started. Other users of the machine can see the URL, so it must hold no secret. */
export async function openBrowser(system: System, url: string): Promise<Outcome<null>> {
  const errors: string[] = [];
  for (const [program = "", ...args] of browserCommands(system, url)) {
    const launched = await system.launch(program, args);
    if (launched.ok) return done(null);
    errors.push(launched.error);
  }
  const cause = errors.length === 0 ? "there is no display" : errors.join(", ");
  return failed(`${cause}. Open the address yourself, or name a browser in BROWSER`);
}
