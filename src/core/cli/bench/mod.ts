/** cli/bench: measures how fast a running node answers. */
export { benchOptions, runBench } from "./run-bench.ts";
