/** Starts the server under rqlite's name for it. */
import "../../../src/runtime/node/main.ts";
