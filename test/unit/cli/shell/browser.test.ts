import { expect, test } from "vitest";
import { done, failed } from "../../../../src/core/base/mod.ts";
import { consoleUrl, openBrowser } from "../../../../src/core/cli/shell/browser.ts";

test.each([
  ["http://ada:secret@db:4001/a/console/", null, "http://db:4001/a/console/"],
  ["http://0.0.0.0:4001/console/", "(default)", "http://localhost:4001/console/"],
  ["https://[::]:4001/console/", "acme", "https://localhost:4001/console/?db=acme"],
])("the console of %s and the database %s is at %s", (address, database, url) => {
  expect(consoleUrl(address, database)).toBe(url);
});

test.each<[string, Readonly<Record<string, string>>, readonly string[], string | null]>([
  ["darwin", {}, ["open URL"], null],
  ["windows", {}, ["rundll32 url.dll,FileProtocolHandler URL"], null],
  ["linux", { WAYLAND_DISPLAY: "w" }, ["xdg-open URL"], null],
  ["linux", { BROWSER: "missing: :fox --url=%s -n:other" }, ["missing URL", "fox --url=URL -n"], null],
  ["linux", { BROWSER: "missing" }, ["missing URL"], "not found"],
  ["linux", {}, [], "there is no display"],
])("on %s with %o, the shell tries the browsers %o", async (os, variables, commands, cause) => {
  const tried: string[] = [];
  const opened = await openBrowser(
    {
      os,
      env: (name) => variables[name],
      async launch(program, args) {
        tried.push([program, ...args].join(" "));
        return program === "missing" ? failed("not found") : done(null);
      },
    },
    "URL",
  );
  expect(tried).toEqual(commands);
  expect(opened).toEqual(cause === null ? done(null) : failed(expect.stringContaining(cause)));
});
