import { signal } from "@preact/signals";

/** A CSV or Excel file that waits to be imported. */
export const importedFile = signal<File | null>(null);
