/** The library of the package that the slow tests have built. It loads and starts threads much faster than the source. */
import type { Open } from "../../src/core/library/mod.ts";
import { packaged } from "./packaged.ts";

export const open: Open = (await import(packaged("node", "library").href)).open;
