/** storage/workers: starts the worker of each thread. */
export { loadInlineReader, loadInlineWriter, prepareWorker, runWorker } from "./run-worker.ts";
