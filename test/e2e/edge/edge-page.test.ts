import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { linkPackage } from "../../support/installed-package.ts";
import { workspace } from "../../support/node-fixture.ts";
import { commandsOf, PageShell } from "../../support/page-shell.ts";

// The second proxy only has to pass a sale.
test.each(["HAProxy", "nginx"])(
  "the till of docs/edge.md passes %s, works offline through a migration, and can be cut off",
  async (proxy) => {
    const { under } = await commandsOf("docs/edge.md");
    const dir = workspace();
    cpSync(join(import.meta.dirname, "../../../examples/till"), dir, { recursive: true });
    linkPackage(dir);
    const shell = new PageShell(dir);
    /** A busy machine may need more than the till's three seconds, and offline they would be wasted. */
    const run = async (commands: string) => {
      let isFrozen = false;
      const timed = commands.replace(/^kill -(STOP|CONT)|^node /gm, (found, signal) => {
        if (signal !== undefined) isFrozen = signal === "STOP";
        return signal === undefined ? `WAIT_MS=${isFrozen ? 1 : 120_000} ${process.execPath} ` : found;
      });
      // The hub and the proxy log into the same stream.
      return (await shell.run(timed)).replace(/^\[.*\n/gm, "");
    };
    const [start = "", fill = ""] = under("Start a hub");
    await shell.run(start);
    await expect.poll(() => shell.output).toContain("node HTTP API available");
    await shell.run(fill);

    await run([...under("Put it behind a proxy"), ...under(`With ${proxy}`)].join(""));
    expect(await run(under("Add a device").join(""))).toMatch(
      /receipt 7-1: 900 cents\nGreen tea: 98 left\n.*9 left\nwell/,
    );
    if (proxy === "nginx") return;

    const day =
      "receipt 7-1: 900 cents\nreceipt 7-2: 750 cents, refunded\nreceipt 7-3: 250 cents\nGreen tea: 97 left\nCarrot cake: 9 left\n";
    const pending = "sale-7-2 is pending\nsale-7-3 is pending\nrefund-7-2 is pending\n";
    expect(await run(under("Go offline").join(""))).toContain(day + pending);
    expect(await run(under("Change the schema while a till is away").join(""))).toContain(`${day}well-done`);

    const [reject = "", retry = ""] = under("Settle a rejected sale");
    expect(await run(reject)).toContain("sale-7-4 is rejected: FOREIGN KEY constraint failed");
    await run(retry);
    await expect.poll(() => run("node till.ts")).toMatch(/receipt 7-4: 400 cents\n.*\nCarrot cake: 8 left\nwell-done/);

    const [startBox = "", useBox = "", listGuests = ""] = under("Use another language");
    await run(startBox);
    await expect.poll(() => shell.output).toMatch(/node HTTP API available.*node HTTP API available/s);
    // Only the query may be repeated, because a second refund would be rejected.
    const [query = ""] = useBox.split("\n");
    await expect.poll(() => run(query)).toContain("Green tea");
    expect(await run(useBox)).toMatch(/\["tea","Green tea",250.*"id":.*"pending":0.*"rejected_count":0/s);
    expect(await run(listGuests)).toMatch(/"till-7".*"shop-7".*127\.0\.0\.1 via 127/s);
    await run(under("Retire a device").join(""));
    await expect.poll(() => shell.output).toContain("no connection to the hub: the hub doesn't know the token");
  },
);
