import { edenGC } from "bun:jsc";
import { collectWith } from "../shared/mod.ts";

collectWith((which) => (which === "all" ? Bun.gc(true) : edenGC()));
