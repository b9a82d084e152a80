/** base/names: how SQLite compares names. It is apart from `base`, so that the console can use it without the rest. */

/** Puts ASCII letters in lower case, as SQLite does when it compares names. */
export const foldCase = (name: string): string => name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
