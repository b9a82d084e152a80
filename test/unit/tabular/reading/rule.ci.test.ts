/** An import never changes a value by a guess: random tables come back as they were written or meant, or are refused. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Choices } from "../../../../src/core/tabular/reading/mod.ts";
import { importedFile } from "../../../support/imported-file.ts";

/** A value as it appears in the file, and the value that its author intended. */
type Cell = readonly [text: string, meant: string | number | null];

const pad = (number: number): string => String(number).padStart(2, "0");
const same = (text: string): Cell => [text, text];
const between = (min: number, max: number): fc.Arbitrary<number> => fc.noBias(fc.integer({ min, max }));

const country = fc.record({
  marks: fc.constantFrom(".", ".,", ".'", ",", ",.", ",\u00a0", ",\u202f"),
  date: fc.constantFrom("D.M.Y", "D.M.y", "D/M/Y", "M/D/Y", "m/d/y", "D-M-Y", "Y/M/D", "Y-M-D"),
  separator: fc.constantFrom(",", ";", "\t"),
});
type Country = typeof country extends fc.Arbitrary<infer T> ? T : never;

/** The forms of a positive and a negative amount. */
const signs = ["n -n", "+n -n", "n (n)", "n n-", "n+ n-", "n −n"];
const moneySigns = ["$n -$n", "$n $-n", "$n ($n)", "n\u00a0€ -n\u00a0€", "EUR\u00a0n EUR\u00a0-n", "+£n -£n"];

const amounts = ({ marks: [mark = "", gap = ""] }: Country, form: string): fc.Arbitrary<Cell> =>
  fc.oneof(between(-99_999, 99_999), between(-1e10, 1e10)).map((cents) => {
    const digits = (Math.abs(cents) / 100)
      .toFixed(2)
      .replace(".", mark)
      .replace(/\B(?=(?:\d{3})+\D)/g, gap);
    return [form.split(" ")[cents < 0 ? 1 : 0]?.replace("n", () => digits) ?? "", cents / 100];
  });

const dates = ({ date }: Country): fc.Arbitrary<Cell> =>
  fc.tuple(between(1970, 2029), between(1, 12), between(1, 28)).map(([y, m, d]) => {
    const parts: Record<string, string> = { Y: `${y}`, y: pad(y % 100), M: pad(m), m: `${m}`, D: pad(d), d: `${d}` };
    return [date.replace(/\w/g, (letter) => parts[letter] ?? ""), `${y}-${pad(m)}-${pad(d)}`];
  });

const words = fc.constantFrom("Rent", "Tea, green", 'Pipe 3"', "a; b", "Zoë", "two\nlines", "INV 12").map(same);
const integers = between(-5000, 5000).map((number): Cell => [`${number}`, number]);
const groups = (count: number, max: number, gap: string, start = ""): fc.Arbitrary<Cell> =>
  fc.array(between(100, max), { minLength: count, maxLength: count }).map((parts) => same(start + parts.join(gap)));
const codes = [
  groups(4, 255, "."),
  groups(3, 999, " "),
  groups(3, 999, " ", "+34 "),
  groups(3, 999, "", "+49"),
  groups(2, 999, "", "0"),
  groups(7, 999, ""),
];
const strays = fc.constantFrom("pending", "007", "5%", "9007199254740993", "0.12345678901234567890123").map(same);

/** Writes and imports a table. Returns the stored values by row, and the warnings. */
function imported(lines: readonly (readonly string[])[], separator: string, choices: Choices = {}) {
  const quoted = (text: string): string =>
    text.includes(separator) || /["\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
  const file = lines.map((line) => `${line.map(quoted).join(separator)}\r\n`).join("");
  return { file, ...importedFile(file, choices) };
}

const seed = 43;

test("an import stores every value of a new table as it was written or as it was meant", async () => {
  const tables = fc.tuple(country, between(2, 12)).chain(([where, length]) => {
    const kinds = [
      words,
      integers,
      dates(where),
      ...codes,
      ...[...signs, ...moneySigns].map((form) => amounts(where, form)),
    ];
    const column = fc.constantFrom(...kinds).chain((kind) => {
      const cell = fc.oneof({ weight: 20, arbitrary: kind }, strays, fc.constant<Cell>(["", null]));
      return fc.array(cell, { minLength: length, maxLength: length });
    });
    return fc.tuple(fc.constant(where), fc.array(column, { minLength: 1, maxLength: 4 }));
  });
  await fc.assert(
    fc.property(tables, ([{ separator }, columns]) => {
      const names = columns.map((_, at) => `col_${"abcd"[at]}`);
      const lines = (columns[0] ?? []).map((_, row) => ["x", ...columns.map((cells) => cells[row]?.[0] ?? "")]);
      const { file, rows } = imported([["name", ...names], ...lines], separator);
      expect(rows, file).toHaveLength(lines.length);
      for (const [at, cells] of columns.entries())
        for (const [row, cell] of cells.entries()) {
          const value = rows[row]?.[at + 1];
          expect(cell, file).toContain(typeof value === "bigint" ? `${value}` : value);
        }
    }),
    { seed, numRuns: 1000 },
  );
});

test("a bank statement in CSV is imported correctly, whatever lines precede and follow the table", async () => {
  const exports = fc.tuple(country, fc.constantFrom(...signs, ...moneySigns)).chain(([where, form]) => {
    const note = fc.oneof(
      fc.constantFrom(
        [],
        ["Statement of account"],
        ["# exported, by the bank"],
        ["Account:", "DE00 1234"],
        ["Owner", "Ann"],
      ),
      fc
        .tuple(dates(where), amounts(where, form))
        .chain(([[day], [sum]]) =>
          fc.constantFrom(["Balance:", sum], ["Period:", day, day], ["From", day, "to", day, "all"]),
        ),
    );
    return fc.record({
      where: fc.constant(where),
      preamble: fc.oneof(fc.array(note, { maxLength: 8 }), fc.array(note, { maxLength: 400, size: "max" })),
      rows: fc.array(fc.tuple(dates(where), words, amounts(where, form)), { minLength: 3, maxLength: 30, size: "max" }),
      footer: fc.constantFrom([], [["Total", "", "12"]], [[], ["Closing balance", "", "12"], ["End of statement"]]),
      isPadded: fc.boolean(),
    });
  });
  await fc.assert(
    fc.property(exports, ({ where, preamble, rows, footer, isPadded }) => {
      const lines = [
        ...preamble,
        ["Date", "Text", "Amount"],
        ...rows.map((row) => row.map(([text]) => text)),
        ...footer,
      ];
      const width = isPadded ? Math.max(...lines.map(({ length }) => length)) : 0;
      const padded = lines.map((line) => [...line, ...Array(Math.max(0, width - line.length)).fill("")]);
      const dates = /^m/i.test(where.date) ? "mdy" : "dmy";
      const result = imported(padded, where.separator, {
        dates,
        footer: footer.length > 0 ? "drop" : undefined,
        types: [undefined, undefined, "REAL"],
      });
      expect(result.names, result.file).toEqual(["Date", "Text", "Amount"]);
      expect(result.rows, result.file).toEqual(rows.map((row) => row.map(([, meant]) => meant)));
      const left = [...preamble, ...footer].filter(({ length }) => length > 0).length;
      if (left > 0) expect(result.warnings[0], result.file).toMatch(new RegExp(`^Left out: .*\\(${left} line`));
    }),
    { seed, numRuns: 300 },
  );
});

test("a clean CSV table is imported completely and without warnings", async () => {
  const plain: Country = { marks: ".", date: "Y-M-D", separator: "," };
  const kinds = fc.array(
    fc.constantFrom(words, integers, dates(plain), amounts(plain, "n -n"), groups(2, 999, "", "0")),
    { minLength: 2, maxLength: 6 },
  );
  const tables = kinds.chain((cells) => fc.array(fc.tuple(...cells), { minLength: 1, maxLength: 40, size: "max" }));
  await fc.assert(
    fc.property(tables, country, (table, { separator }) => {
      const names = table[0]?.map((_, at) => `col_${at}`) ?? [];
      const { file, rows, warnings } = imported([names, ...table.map((row) => row.map(([text]) => text))], separator);
      expect({ rows, warnings }, file).toEqual({
        rows: table.map((row) => row.map(([, meant]) => meant)),
        warnings: [],
      });
    }),
    { seed, numRuns: 300 },
  );
});

test("CSV cells of whitespace, quotes and special characters are imported unchanged", async () => {
  const cell = fc.string({ unit: fc.constantFrom(...'ab  \t\u00a0\u3000\ufeff\\",#\n'), maxLength: 3 });
  const tables = between(1, 3).chain((width) =>
    fc.array(fc.array(cell, { minLength: width, maxLength: width }), { minLength: 1, maxLength: 4 }),
  );
  await fc.assert(
    fc.property(tables, (lines) => {
      const head = ["n", "v", "w"].slice(0, lines[0]?.length);
      const { file, rows } = imported([head, ...lines], ",", { hasHead: true, separator: ",", footer: "keep" });
      const filled = lines.filter((line) => line.join("").trim() !== "");
      expect(rows, file).toEqual(filled.map((line) => line.map((text) => text || null)));
    }),
    { seed, numRuns: 2000 },
  );
});
