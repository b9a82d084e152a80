/** An import leaves out only lines that can't be rows, and refuses a damaged file. */
import { describe, expect, test } from "vitest";
import type { Choices } from "../../../../src/core/tabular/reading/mod.ts";
import { importedFile } from "../../../support/imported-file.ts";

const firsts = (file: string, choices?: Choices): string =>
  importedFile(file, choices)
    .rows.map(([first]) => first)
    .join(" ");

describe("the start of a table", () => {
  const tables = ["name,n,day\nAnn,1,2026-01-31\nBob,2,2026-02-01\n", "a,b,c\nx,y,z\nu,v,w\n", "a,b\nx,1\ny,2\n"];
  const titles = [
    "Report",
    "Report\n",
    "Report,,\n,,",
    "Report,,",
    "Report 2026\nAll shops\n",
    "# by, us",
    "Owner:,Ann,\n,,",
  ];
  test.each(titles)("is found below %j", (title) => {
    for (const table of tables) {
      const { warnings, ...clean } = importedFile(table);
      for (const separator of [",", ";", "\t"])
        expect(importedFile(`${title}\n${table}`.replaceAll(",", separator))).toEqual({
          ...clean,
          warnings: [expect.stringMatching(/^Left out: /), ...warnings],
        });
    }
  });

  test.each([
    ["Ada,,\nBob,b@x.org,1\nCy,c@x.org,2\n", "Ada Bob Cy"],
    ["Ada\nBob,Rome,1\nCy,Oslo,2\n", "Ada Bob Cy"],
    ["Ada,Bern,\nBob,Rome,1\nCy,Oslo,2\n", "Ada Bob Cy"],
    ["Ada,n/a\nBob,1\nCy,2\n", "Ada Bob Cy"],
    ["7,\n\n8,1\n9,2\n", "7 8 9"],
    ["a@x.org,1,\n\nb@x.org,2,x\nc@x.org,3,y\n", "a@x.org b@x.org c@x.org"],
    ["name,city,\nAnn,Rome,x\nBob,Oslo,y\nCy,Bern,z\n", "Ann Bob Cy"],
    ["7,,\n8,x,1\n9,y,2\n", "7 8 9"],
    ["Ann,ann@example.com\nBob,bob@example.com\n", "Ann Bob"],
    ["name,score,note\nAda,,\nBob,absent,ill\nCy,1,x\nDee,2,y\n", "Ada Bob Cy Dee"],
    ["name,score\nAnn,5\n\nAda,absent\nBob,1\nCy,2\n", "Ann Ada Bob Cy"],
    ["name,score\n\nAda,absent\n\nBob,1\n\nCy,2\n", "Ada Bob Cy"],
    ["Owner,Ann,\nCity,Rome,\n,,\ncountry,2024,2025\nFR,1,2\n", "FR"],
    [",Report\n\na,b\nx,1\n", "x"],
    ["#name,city\nAnn,Rome\nBob,Oslo\n", "Ann Bob"],
    ["tag,n\n#red\n# a comment\n#blue,2\n", "#red #blue"],
    [",name\n0,Ann\n1,Bob\n", "0 1"],
    ["Report,,\n1,2,3\n4,5,6\n", "1 4"],
    ["Report,,\n,,\nAnn,2,3\nBob,5,6\n", "Ann Bob"],
    ["```csv\ncity\nRome\nOslo\n```", "Rome Oslo"],
    ["country,2024,2025\nFR,1,2\n", "FR"],
    ["Bank,X\nOwner,Ann\n\nname,n,\nx,1,a\ny,2,b\n", "x y"],
    ["key,value\na,b\nkey,value\n", "a key"],
  ])("in %j leaves the rows %s", (file, rows) => expect(firsts(file)).toBe(rows));

  test.each<[string, string, Choices, string]>([
    [
      "Rent,2000,2010\nFood,120,130\n",
      "Line 1 (“Rent 2000 2010”) may be the names of the columns, or a row. Set the option header",
      { hasHead: false },
      "Rent Food",
    ],
    ["Ann,Bern\nBob,Rome\nCy,Bern\n", "Set the option header", { hasHead: true }, "Bob Cy"],
    [
      "Bank,X,\nOwner,Ann,\na,b,c\nx,y,z\nu,v,w\n",
      "The table may begin in line 1 or in line 3. Set the option skip",
      { skip: 2 },
      "x u",
    ],
    [
      "name,score\n\nAda,absent\nBob,1\nCy,2\n",
      "The table may begin in line 1 or in line 3",
      { skip: 0 },
      "Ada Bob Cy",
    ],
    ["Bank,X\nOwner,Ann\n\na,b\nx,1\ny,2\n", "The table may begin in line 1 or in line 4", { skip: 3 }, "x y"],
    ["a,b\nx,y\nv,w\n\nz,u\nq,5\n", "The table may begin in line 1 or in line 5", { skip: 0 }, "x v z q"],
    ["a,b\nx,y,z\nu,v,w\n", "Line 2 has 3 values for 2 columns", { skip: 1, hasHead: false }, "x u"],
    ["Account,12345\n\na,b\nx,1\ny,2\n", "The table may begin in line 1 or in line 3", { skip: 2 }, "x y"],
    ["a,b\nx,1\ny,3\n\nd,e,f\nz,1,2\nw,1,2\n", "Line 5 has 3 values for 2 columns", { skip: 4 }, "z w"],
    ["a,b,c\nx,1,2\ny,3,4\n\nd,e,f,g\nz,1,2,3\nw,1,2,3\n", "Line 5 has 4 values for 3 columns", { skip: 4 }, "z w"],
  ])("in %j is left to the user", (file, message, choices, rows) => {
    expect(() => importedFile(file)).toThrow(message);
    expect(firsts(file, choices)).toBe(rows);
  });
});

describe("the last row", () => {
  test("is refused if it ends within a date, and has no line break", () => {
    const start = "name,day\na,2024-01-05\nb,2024-01-06\nc,";
    expect(() => importedFile(`${start}2024-0`)).toThrow("Line 4 has the incomplete date “2024-0”");
    for (const end of ["2024-0\n", "2024-01-07", "unknown", ""]) expect(firsts(start + end)).toBe("a b c");
  });

  test.each([
    ["a,b\nx,0.1\ny,0.2\nTotal,0.3\n", "Total 0.3"],
    ["a,b,c\nx,5,-1\ny,7,1\n\nGrand total:,12,0", "Grand total: 12 0"],
    ["a,b\nx,1.5\ny,NA\nTotal,1.5\n", "Total 1.5"],
    ["a,b,c\nx,1,5\ny,2,7\nTotal,,12\n", "Total 12"],
    ["a;b\nx;1.234,50 €\ny;0,50 €\nSumme;1.235,00 €\n", "Summe 1.235,00 €"],
    ["a,b,c\nx,5,10%\ny,7,20%\nTOTAL,12,\n", "TOTAL 12"],
    ["a,b,c\nx,2,20%\ny,8,80%\nTotal,10,100%\n", "Total 10 100%"],
  ])("of %j is left out as a total", (file, shown) => {
    expect(firsts(file)).toBe("x y");
    expect(importedFile(file).warnings[0]).toContain(`Left out: ${shown} (1 line`);
    expect(importedFile(file, { footer: "keep" }).rows).toHaveLength(3);
  });

  test("of a long file is compared with the sums of all rows", () => {
    const rows = `a,b\n${"x,0.01\n".repeat(5000)}`;
    expect(importedFile(`${rows}Total,50\n`).rows).toHaveLength(5000);
    expect(importedFile(`${rows}Total,50.01\n`).rows).toHaveLength(5001);
  });

  test.each([
    ["company,revenue\nShell,381\nBP,248\nTotal,263\n", "Shell BP Total"],
    ["code,amount\n1001,5\n1002,7\nSUMMER24,12\n", "1001 1002 SUMMER24"],
    ["sku,name,price\n1,tea,5\n2,cake,7\nGift card,,\n", "1 2 Gift card"],
    ["sku,name,price\n1,tea,5\n2,cake,7\n,,\nGift card,,\n", "1 2 Gift card"],
    ["a,b\nx,5\ny,7\nz,12\n", "x y z"],
    ["id,name\n1,Shell\n2,BP\n3,Total\n", "1 2 3"],
    ["word,meaning\nchat,cat\nchien,dog\ntotal,\n", "chat chien total"],
    ["a,b\nTotal,5\n", "Total"],
  ])("of %j is data", (file, rows) => expect(firsts(file)).toBe(rows));

  test("is kept with a warning if only its name is that of a total", () => {
    const file = "a,b\nx,5\ny,7\nTotal,13\n";
    expect(importedFile(file).warnings).toEqual([expect.stringMatching(/^Line 4 is a row, because .* footer to drop/)]);
    expect(firsts(file, { footer: "drop" })).toBe("x y");
  });

  test.each([
    ["one row above it", "a,b\nx,5\nTotal,5\n", 3, 1],
    ["only zeros", "a,b\nx,0\ny,0\nTotal,0\n", 4, 2],
    ["a counter", "name,id\nShell,1\nBP,2\nTotal,3\n", 4, 2],
    ["a sum and an average", "a,b,c\nx,5,2\ny,7,4\nTotal,12,3\n", 4, 2],
    ["sums without a name", "a,b\nx,5\ny,7\n,12\n", 4, 2],
    ["a balance", "day,text,sum\n2026-01-05,x,5\n2026-01-06,y,7\nBalance,,99\n", 4, 2],
    ["notes below an empty line", "a,b\nx,5\ny,7\n\nSource: us,\nEnd of report\n", 5, 2],
  ])("with %s is left to the user", (_, file, line, rows) => {
    expect(() => importedFile(file)).toThrow(new RegExp(`^Line ${line} .* Set the option footer to keep or drop`));
    expect(importedFile(file, { footer: "drop" }).rows).toHaveLength(rows);
    expect(importedFile(file, { footer: "keep" }).rows).toHaveLength(file.match(/^.+$/gm)?.slice(1).length ?? 0);
  });
});

describe("a damaged file", () => {
  test.each([
    ['name,size,n\npipe,"5,1\nrod,6,2\nbar,7",3\nnut,8,4\n', "Line 2 has a stray quote"],
    ['a\tb\n"Big\t5\nPipe 3"\t6\nOther\t7\n', "Line 2 has a stray quote"],
    ['a,b,c\r\nx,y,z\r\n"u,v,w\r\n\r\np,q,r"\r\n', "Line 3 has a stray quote"],
    ['a,"b\nx,y\nz,w"\nu,v\n', "Line 1 has a stray quote"],
    ['a,b\n1,"open\n2,"x"\n', "The quote in line 2 is not closed at the end of a value"],
    ['a,b\n1,"x"\n2,"cut of', "The quote in line 3 is never closed"],
    ['n,v\na,"say \\"hi\\" now"\n', "Line 2 escapes a quote with a backslash"],
    ["day,cents,account\n1,1500,7\n2,2500,8\n3,35", "Line 4 has 2 of 3 values and no line break"],
    ["1,1500,7\n2,2500,8\n3", "Line 3 has 1 of 3 values and no line break"],
  ])("%j is refused", (file, message) => expect(() => importedFile(file)).toThrow(message));

  test.each<[string, unknown[], Choices?]>([
    ['id,address\n1,"5 Main St\nSpringfield, IL"', [1, "5 Main St\nSpringfield, IL"]],
    ['id,note\n1,"Sizes\nS,M"\n', [1, "Sizes\nS,M"]],
    ['a,b,c\nx,"one\ntwo",3\n', ["x", "one\ntwo", 3]],
    ['a,b\nx,"y\nz,w"\n', ["x", "y\nz,w"], { types: [undefined, "TEXT"] }],
    ['a,b\n"Tea" for two,5" pipe\n', ['"Tea" for two', '5" pipe']],
    ["a,b,c\n1,2,3\n4,5\n", [4, 5, null]],
    ["a,b,c\n1,2\n3,4,5\n6,7", [6, 7, null]],
    ["a,b,\n1,2", [1, 2]],
    ['n, v\na, x\nb , " y "\n', ["b", " y "]],
  ])("is told from %j, which is whole", (file, row, choices) => {
    expect(importedFile(file, choices).rows.at(-1)).toEqual(row);
  });
});

test.each([
  ['"Sent","Days (two; any)","Age"\n"a","Mon;Tue","30"\n"b","Mon;Fri","41"\n', ["Sent", "Days (two; any)", "Age"]],
  ['"job","origin","n","yes","no"\n"A1","b:7;f:9","44"\n"A2","b:7;f:9","51"\n', ["job", "origin", "n", "yes", "no"]],
  ['a;"b,c,d"\nx;"u,v,w"\n', ["a", "b,c,d"]],
  ['a,b\nx,"1|2\n3|4\n5|6\n7|8"\n', ["a", "b"]],
  ['"a;b"\n"x;y"\n', ["a;b"]],
  ["a,b\nx\ny\nz,1\n", ["a", "b"]],
  ["city\nNew\tYork\nRome\nOslo\n", ["city"]],
])("the separator of %j is found outside its quotes", (file, names) => {
  expect(importedFile(file).names).toEqual(names);
});

test("one line of prose doesn't make decimal commas the separator", () => {
  expect(firsts("31.01.2026;x;1,50\n01.02.2026;y;2,50\n02.02.2026;late, again\n")).toBe(
    "2026-01-31 2026-02-01 2026-02-02",
  );
});
