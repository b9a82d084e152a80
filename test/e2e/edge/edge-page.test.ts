import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { linkPackage } from "../../support/installed-package.ts";
import { workspace } from "../../support/node-fixture.ts";
import { commandsOf, PageShell } from "../../support/page-shell.ts";

test.each(["HAProxy", "nginx"])(
  "the device of docs/edge.md passes %s, sells offline, and can be cut off",
  async (proxy) => {
    const { under, port } = await commandsOf("docs/edge.md");
    const page = readFileSync(join(import.meta.dirname, "../../../docs/edge.md"), "utf8");
    const [, program = ""] = /```js\n(.*?)```/s.exec(page) ?? [];
    const dir = workspace();
    linkPackage(dir);
    const save = (text: string): void => writeFileSync(join(dir, "till.mjs"), text.replace("4000", String(port(4000))));
    /** A busy machine may need more than the page's three seconds, and a second run would sell again. */
    const withPatience = async (sell: () => Promise<string>, expected: RegExp): Promise<void> => {
      save(program.replace("timeoutMs: 3000", "timeoutMs: 120_000"));
      expect(await sell()).toMatch(expected);
      save(program);
    };
    const shell = new PageShell(dir);
    const run = (commands: string) => shell.run(commands.replace(/^node /gm, `${process.execPath} `));
    const [start = "", fill = ""] = under("Start a hub");
    await shell.run(start);
    await expect.poll(() => shell.output).toContain("node HTTP API available");
    await shell.run(fill);

    await run([...under("Put it behind a proxy"), ...under(`With ${proxy}`)].join(""));
    const [createToken = "", sell = ""] = under("Add a device");
    await run(createToken);
    await withPatience(() => run(sell), /item: 'tea', cents: 250.*sold: 1, pending: 0/s);

    const [goOffline = "", comeBack = ""] = under("Go offline");
    expect(await run(goOffline)).toMatch(/item: 'tea'.*sold: 1, pending: 1.*sold: 1, pending: 2/s);
    await withPatience(() => run(comeBack), /sold: 3,\s+pending: 0,\s+rejected: \[ 'FOREIGN KEY constraint failed' \]/);

    const [startBox = "", useBox = "", listGuests = ""] = under("Use another language");
    await run(startBox);
    await expect.poll(() => shell.output).toMatch(/node HTTP API available.*node HTTP API available/s);
    await expect.poll(() => run(useBox)).toMatch(/\["tea",250\].*"id":.*"pending":0.*"rejected_count":0/s);
    expect(await run(listGuests)).toMatch(/"till-7".*"shop-7".*127\.0\.0\.1 via 127/s);
    await run(under("Retire a device").join(""));
    await expect.poll(() => shell.output).toContain("no connection to the hub: the hub doesn't know the token");
  },
);
