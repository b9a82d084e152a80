import { RandomNodes } from "../../unit/consensus/node/random-nodes.ts";
import { runLives } from "./lives.ts";

// Clusters of the node's state machine with Raft, and models of engines and clients.
const ticks = 500;
runLives((seed) => new RandomNodes(seed).run(ticks));
