/** Loaded into a node with `--import`. Its time of day is then ahead by the milliseconds in the file that `CLOCK_ERROR_FILE` names. */
import { readFileSync } from "node:fs";

const trueNow = Date.now;
Date.now = () => trueNow() + Number(readFileSync(process.env.CLOCK_ERROR_FILE ?? "", "utf8"));
