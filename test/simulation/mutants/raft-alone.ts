import { RandomCluster } from "../raft/random-cluster.ts";
import { runLives } from "./lives.ts";

// Clusters of Raft alone, without engines and clients.
const ticks = 2_000;
runLives((seed) => new RandomCluster(seed).run(ticks));
