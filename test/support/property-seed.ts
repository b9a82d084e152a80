/** Seeds the property tests, which otherwise would have other cases in each run. */
import * as fc from "fast-check";
import { firstSeed } from "./tier.ts";

fc.configureGlobal({ seed: firstSeed });
