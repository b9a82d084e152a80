const packed = (name: string): string => `the file is ${name}. Unpack it, and send what it holds, plain or with gzip`;
const companion = (name: string): string =>
  `the file is SQLite's ${name}, not the database. Send a copy of the database, made with the .backup command of sqlite3`;

/** Formats that a node neither loads nor imports, by their magic bytes in hex. */
const formats: readonly (readonly [start: RegExp, error: string])[] = [
  [/^504b0304/, packed("a zip archive")],
  [/^377abcaf271c/, packed("a 7z archive")],
  [/^fd377a585a00/, packed("compressed with xz")],
  [/^28b52ffd/, packed("compressed with zstd")],
  [/^6167652d656e6372797074696f6e2e6f72672f76310a2d3e/, packed("encrypted with age")],
  [/^425a683.314159265359/, packed("compressed with bzip2")],
  [/^.{514}7573746172(?:00|202000)/, packed("a tar archive")],
  [/^377f068[23]/, companion("write-ahead log (-wal)")],
  [/^d9d505f920a163d7/, companion("rollback journal (-journal)")],
  [/^5047444d5001/, "the file is an archive of pg_dump. Export its tables from PostgreSQL as CSV, and import those"],
  [/^255044462d/, "the file is a PDF document. Send the data that it was made from"],
];
/** A tar archive has its magic string after the first file's name. */
const markEndBytes = 265;

/** Returns the error for an upload that is a form or has one of those formats, and null otherwise. */
export function foreignFileError(head: Uint8Array): string | null {
  const start = head.subarray(0, markEndBytes);
  if (/^--\S+\r\nContent-Disposition: form-data/i.test(new TextDecoder().decode(start)))
    return "the body is a form (multipart/form-data). Send the file itself: curl --data-binary @FILE, not -F";
  const hex = start.toHex();
  return formats.find(([mark]) => mark.test(hex))?.[1] ?? null;
}
