/** The adapters of the runtime that runs the tests. */
import type { Open } from "../../src/core/library/mod.ts";
import type { RuntimePorts } from "../../src/core/ports/mod.ts";

const runtime = "Bun" in globalThis ? "bun" : "Deno" in globalThis ? "deno" : "node";
const load = (name: string) => import(`../../src/runtime/${runtime}/${name}.ts`);

export const open: Open = (await load("library")).open;
export const ports: RuntimePorts = (await load("ports")).ports;
