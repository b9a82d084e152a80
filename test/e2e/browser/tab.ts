/** The console in a real browser. Any message in the browser's console fails the test. */
import { readFileSync } from "node:fs";
import axe from "axe-core";
import type { Browser, BrowserContextOptions, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished } from "vitest";
import { launchChromium } from "../../support/chromium.ts";

export const telephone = { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true } as const;

/** The browser's own message about a node that is gone. */
export const connectionLost = /^Failed to load resource: net::ERR_|status of (?:409|503)/;

/** A generous timeout that only catches hangs. */
const timeoutMs = Number(process.env.QUOLITE_BROWSER_TIMEOUT_MS ?? 60_000);

export class Tab {
  readonly page: Page;
  /** Patterns of the messages that the test provokes. */
  readonly expected: RegExp[];

  constructor(page: Page, expected: RegExp[]) {
    this.page = page;
    this.expected = expected;
  }

  button(name: string | RegExp): Locator {
    return this.page.getByRole("button", { name, exact: true });
  }

  link(name: string | RegExp): Locator {
    return this.page.getByRole("link", { name, exact: true });
  }

  /** Returns a cell. Rows and columns count from 1, excluding the headers. */
  cell(row: number, column: number): Locator {
    return this.page.locator(`[aria-rowindex="${row + 1}"] > [aria-colindex="${column}"]`);
  }

  /** Returns the text of a row's visible cells. */
  row(row: number): Promise<readonly string[]> {
    return this.page.locator(`[aria-rowindex="${row + 1}"] > [aria-colindex]`).allTextContents();
  }

  /** Waits until the text of the elements matches. */
  async shows(where: string | Locator, text: string | RegExp): Promise<void> {
    const found = typeof where === "string" ? this.page.locator(where) : where;
    await expect.poll(async () => (await found.allTextContents()).join("\n"), { timeout: timeoutMs }).toMatch(text);
  }

  /** Presses keys without pauses. */
  async press(...keys: readonly string[]): Promise<void> {
    for (const key of keys) await this.page.keyboard.press(key);
  }

  /** Presses Tab until an element has the focus. */
  async tabTo(target: Locator, key = "Tab"): Promise<void> {
    await target.waitFor({ state: "attached" });
    for (let presses = 0; presses < 40; presses++) {
      if ((await target.and(this.page.locator(":focus")).count()) === 1) return;
      await this.press(key);
    }
    throw new Error(`${key} doesn't reach ${target}`);
  }

  /** Replaces the text of the editor, and runs it. */
  async run(sql: string, key = "Control+Enter"): Promise<void> {
    await this.page.getByRole("textbox", { name: "SQL" }).focus();
    await this.press("Control+a");
    await this.page.keyboard.insertText(sql);
    await this.press(key);
  }

  /** Drops a file on the page. */
  async drop(name: string, content: string | Uint8Array): Promise<void> {
    const dataTransfer = await this.page.evaluateHandle(`{
      const bytes = Uint8Array.from(atob("${Buffer.from(content).toString("base64")}"), (letter) => letter.charCodeAt(0));
      const transfer = new DataTransfer();
      transfer.items.add(new File([bytes], ${JSON.stringify(name)}));
      transfer;
    }`);
    for (const type of ["dragover", "drop"]) await this.page.dispatchEvent("main", type, { dataTransfer });
  }

  /** Clicks, and returns the file that the page downloads. */
  async download(control: Locator): Promise<Buffer> {
    const [download] = await Promise.all([this.page.waitForEvent("download"), control.click()]);
    return readFileSync(await download.path());
  }

  /** Returns the accessibility violations that axe finds. */
  async violations(): Promise<unknown> {
    if (!(await this.page.evaluate("'axe' in window"))) await this.page.evaluate(axe.source);
    return this.page.evaluate(`axe.run({ resultTypes: ["violations"], preload: false }).then(({ violations }) =>
      violations.flatMap(({ id, nodes }) => nodes.map(({ target, failureSummary }) => [id, target, failureSummary].join(": "))))`);
  }

  /** Returns the text of the controls, headings and cells that reach past a side of the screen. Grids and result tabs scroll by design. */
  cutOff(): Promise<readonly string[]> {
    return this.page.evaluate(`[...document.querySelectorAll("a, button, input, select, h1, .count, th, td")]
      .filter((element) => element.checkVisibility() && !element.closest(".grid, .result-tabs, .preview"))
      .filter((element) => {
        const { left, right } = element.getBoundingClientRect();
        return left < 0 || right > document.body.clientWidth + 1;
      })
      .map((element) => element.textContent || element.outerHTML)`);
  }

  /** Opens another tab of the same browser. */
  async another(url: string): Promise<Tab> {
    const page = await this.page.context().newPage();
    await page.goto(url);
    return new Tab(page, this.expected);
  }
}

/** Starts a browser for all tests of a file. Returns the function that opens an address with an empty profile. */
export function sharedBrowser(): (url: string, options?: BrowserContextOptions) => Promise<Tab> {
  let browser: Browser;
  beforeAll(async () => {
    browser = await launchChromium();
  });
  afterAll(() => browser.close());
  return async (url, options = {}) => {
    const permissions = ["clipboard-read", "clipboard-write"];
    const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, permissions, ...options });
    const [messages, expected]: [string[], RegExp[]] = [[], []];
    context.setDefaultTimeout(timeoutMs);
    context.on("console", (message) => messages.push(`${message.text()} ${message.location().url}`));
    // The browser's own message has only the status.
    context.on("response", async (response) => {
      if (response.status() === 500) messages.push(`the node's error: ${await response.text().catch(String)}`);
    });
    context.on("weberror", (error) => messages.push(String(error.error().stack)));
    context.on("dialog", (dialog) => {
      messages.push(`dialog: ${dialog.type()}`);
      void dialog.accept();
    });
    onTestFinished(async () => {
      const unexpected = messages.filter((message) => !expected.some((pattern) => pattern.test(message)));
      await context.close();
      expect(unexpected).toEqual([]);
    });
    const page = await context.newPage();
    await page.goto(url);
    return new Tab(page, expected);
  };
}
