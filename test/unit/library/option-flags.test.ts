import { expect, test } from "vitest";
import { nodeFlags } from "../../../src/core/config/mod.ts";
import { flagsOf, optionError, optionName, unknownOption } from "../../../src/core/library/option-flags.ts";

test("every command-line flag has a library option", () => {
  const names = nodeFlags.flatMap((flag) => flag.names);
  const options = Object.fromEntries(names.map((name) => [optionName(name.slice(1)), "x"]));
  expect(flagsOf(options)).toEqual(names.map((name) => `${name}=x`));
});

test("library options become flags with lists joined by commas and undefined values omitted", () => {
  expect(flagsOf({ join: ["a:1", "b:2"], fk: false, auth: undefined })).toEqual(["-join=a:1,b:2", "-fk=false"]);
});

test("an unknown library option is reported, with a suggestion if one is similar", () => {
  expect(unknownOption({ raftAddr: "a:1", fk: undefined })).toBeNull();
  expect(unknownOption({ raftAdr: "a:1" })).toBe("there is no option raftAdr, did you mean raftAddr?");
  expect(unknownOption({ colour: 1 })).toBe("there is no option colour");
});

test("the library's configuration errors name options instead of flags", () => {
  const parsed = 'invalid value "10" for flag -slow-query: parse error (quolite -h lists all flags)\n';
  expect(optionError(parsed)).toBe('invalid value "10" for slowQuery: parse error');
  expect(optionError(`${parsed}expected a duration\n`)).toMatch(/: parse error; expected a duration$/);
  expect(optionError("fatal: -tx-max must be at least 1, not 0 in /a -folder\n")).toBe(
    "txMax must be at least 1, not 0 in /a -folder",
  );
});
