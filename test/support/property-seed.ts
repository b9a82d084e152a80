/** Gives property tests the same cases in each run. `QUOLITE_PROPERTY_SEED=random` searches on. */
import fc from "fast-check";

const seed = process.env.QUOLITE_PROPERTY_SEED ?? "1";
if (seed !== "random") fc.configureGlobal({ seed: Number(seed) });
