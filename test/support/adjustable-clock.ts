/**
 * Loaded into a node with `--import`. Its time of day is then ahead by the milliseconds in the file that `CLOCK_ERROR_FILE` names, or in the
 * file whose name adds a dot and the process ID.
 */
import { existsSync, readFileSync } from "node:fs";

const trueNow = Date.now;
const [shared, own] = [process.env.CLOCK_ERROR_FILE ?? "", `${process.env.CLOCK_ERROR_FILE}.${process.pid}`];
Date.now = () => trueNow() + Number(readFileSync(existsSync(own) ? own : shared, "utf8"));
