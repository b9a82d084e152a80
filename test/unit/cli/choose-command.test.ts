import { expect, test } from "vitest";
import { chooseCommand, directoryHint } from "../../../src/core/cli/run-quolite.ts";
import type { Program } from "../../../src/core/ports/mod.ts";

const choose = (line: string, program: Program = "quolite", existing = "") =>
  chooseCommand(program, line === "" ? [] : line.split(" "), (path) => existing.startsWith(path));
const node = { ok: true, value: expect.objectContaining({ name: null }) };

test("quolite treats its first argument as a subcommand, unless it stands alone and names a data directory", () => {
  expect(choose("sql -p 1")).toEqual({ ok: true, value: { name: "sql", args: ["-p", "1"] } });
  expect(choose("repair -join=a:1 D", "quolite", "repair/lock")).toMatchObject({ value: { name: "repair" } });
  expect(choose("repair", "quolite", "repair/lock")).toEqual(node);
  expect(choose("migrate")).toMatchObject({ value: { name: "migrate" } });
  for (const line of ["", "-fk help", "data", "./help"]) expect(choose(line)).toEqual(node);
});

test("the executable names rqlited, rqlite and rqbench each imply their subcommand", () => {
  expect(choose("help", "rqlited")).toEqual({ ok: true, value: { name: null, args: ["help"] } });
  expect(choose("help", "rqlite")).toEqual({ ok: true, value: { name: "sql", args: ["help"] } });
  expect(choose("help", "rqbench")).toEqual({ ok: true, value: { name: "bench", args: ["help"] } });
});

test("a misspelled subcommand gets a suggestion, unless a directory with that name exists", () => {
  expect(choose("repari -join=a:1")).toMatchObject({
    error: expect.stringMatching(/did you mean repair\?.* \.\/repari$/),
  });
  expect(choose("migrat")).toMatchObject({ error: expect.stringContaining("did you mean migrate?") });
  expect(choose("start")).toMatchObject({
    error: expect.stringMatching(/^there is no command start; quolite alone runs/),
  });
  expect(choose("./repari")).toEqual(node);
  expect(choose("repari", "quolite", "repari")).toEqual(node);
  expect(choose("hepl", "rqlited")).toEqual(node);
});

test.each(["-fk migrate", "init", "stop", "dump", "import", "console", "-fk serve", "-node-id a sql"])(
  "quolite %s runs a node, with a hint",
  (line) => {
    const words = line.split(" ");
    expect(choose(line)).toEqual(node);
    expect(directoryHint(words)).toContain(`running a node in ./${words.at(-1)}; `);
  },
);

test.each(["data", "./init", "-node-id server"])("quolite %s gets no hint", (line) => {
  expect(directoryHint(line.split(" "))).toBeNull();
});
