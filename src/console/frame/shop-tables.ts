/** Recognizes the tea shop, whose other code the first page doesn't load. */
import { computed } from "@preact/signals";
import { tables } from "../state/schema.ts";

/** SQLite keeps this comment with each table, so any browser can tell the example from real data. */
export const mark = "/* made-up data of the console's example */";

/** The tables of the example that are in the database, children first. */
export const shopTables = computed(() =>
  ["purchase", "customer", "product"].filter((shop) =>
    tables.value?.some(({ name, definitions }) => name === shop && definitions[0]?.includes(mark)),
  ),
);
