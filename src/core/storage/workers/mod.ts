/** storage/workers: starts the program of each thread. */
export { loadInlineReader, loadInlineWriter, prepareWorker, runWorker } from "./run-worker.ts";
