import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { linkPackage } from "../../support/installed-package.ts";
import { workspace } from "../../support/node-fixture.ts";
import { commandsOf, PageShell } from "../../support/page-shell.ts";

test.each(["HAProxy", "nginx"])(
  "the device of docs/edge.md passes %s, reads offline, and can be cut off",
  async (proxy) => {
    const { under, port } = await commandsOf("docs/edge.md");
    const page = readFileSync(join(import.meta.dirname, "../../../docs/edge.md"), "utf8");
    const [, program = ""] = /```js\n(.*?)```/s.exec(page) ?? [];
    const dir = workspace();
    linkPackage(dir);
    writeFileSync(join(dir, "till.mjs"), program.replace("4000", String(port(4000))));
    const shell = new PageShell(dir);
    const run = (commands: string) => shell.run(commands.replace(/^node /m, `${process.execPath} `));
    const [start = "", fill = ""] = under("Start a hub");
    await shell.run(start);
    await expect.poll(() => shell.output).toContain("node HTTP API available");
    await shell.run(fill);

    await run([...under("Put it behind a proxy"), ...under(`With ${proxy}`)].join(""));
    const [createToken = "", sell = ""] = under("Add a device");
    await run(createToken);
    expect(await run(sell)).toMatch(/item: 'tea', cents: 250.*sold: 1/s);

    const [startBox = "", askBoth = ""] = under("Use another language");
    await run(startBox);
    await expect.poll(() => shell.output).toContain("connected to the hub as till-7#");
    await expect.poll(() => run(askBoth)).toMatch(/\["tea",250\].*"till-7".*127\.0\.0\.1 via 127/s);

    expect(await run(under("Go offline").join(""))).toMatch(/item: 'tea'.*ageMs: \d.*ended with UNAVAILABLE/s);
    await expect.poll(() => run(sell)).toContain("sold: 2");
    await run(under("Retire a device").join(""));
    await expect.poll(() => shell.output).toContain("no connection to the hub: the hub doesn't know the token");
  },
);
