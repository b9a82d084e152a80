/** The parts that all kinds of files have in common. */

/** A fault of a file. Its message is for the person who has sent it. */
export class InvalidFileError extends Error {}

/** Returns the fault of a file that has no line after the `skip` skipped ones. */
export const nothingBelow = (skip = 0): InvalidFileError =>
  new InvalidFileError(
    skip ? `This file has nothing below line ${skip}. Choose a smaller skip.` : "This file is empty.",
  );

/** Long work that yields often, so that its caller can pause. */
export type Work<T, Progress = never> = Generator<Progress | undefined, T>;

/** The bytes of a file, in memory or on a disk. */
export interface FileBytes {
  readonly length: number;
  /** The next call may overwrite the result. */
  subarray(from: number, to: number): Uint8Array;
}

/** A value whose type the file states. Null: NULL. The text of a number or a BLOB is SQL. */
export interface TypedField {
  readonly type: "INTEGER" | "REAL" | "TEXT" | "BLOB" | null;
  readonly text: string;
  /** Marks the NULL of a formula without a result, which is its `text`. Any other NULL with a text is a spreadsheet's error. */
  readonly isUncomputed?: true;
  /** Of a spreadsheet's text or code: the text to convert if the user chooses a numeric type or an order of dates. */
  readonly raw?: string;
}

/** A value of a file. The type of a plain text is guessed. */
export type Field = string | TypedField;

export const textIn = (field: Field | undefined): string => (typeof field === "object" ? field.text : (field ?? ""));

/** A record of a file, with the number of the line on which it begins. */
export interface Line<F extends Field = Field> {
  readonly number: number;
  readonly fields: readonly F[];
  /** Marks the last record of a text that doesn't end with a line break. */
  readonly lacksEnd?: true;
}

/** The table of a file. `heads` and `remarks` are complete once all rows have been read. */
export interface Sheet {
  /** Names as the file has them. They may be empty, double or missing. */
  readonly heads: readonly string[];
  readonly hasHead: boolean;
  /** Whether the rows are objects, which may lack a key. */
  readonly hasKeys?: true;
  /** Returns the warnings about the header, and about lines that are left out, such as a title or a sum. */
  remarks(): readonly string[];
  /** Reads the file from its start. Yields null for a line without a row, and may do so within a long line. */
  rows(): Iterable<Line | null>;
}

/** SQLite's limit. */
export const columnsMax = 2000;
