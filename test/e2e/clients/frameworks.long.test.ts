/** Runs the recipes of `docs/frameworks.md` with hot reloading and as production builds. */

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { open } from "../../../src/runtime/node/library.ts";
import { launchChromium } from "../../support/chromium.ts";
import { freePort } from "../../support/free-port.ts";
import { application } from "./application.ts";

const packages = [
  ...["next@16.5.3", "react@19.3.1", "react-dom@19.3.1", "vite@8.4.6", "vitest@5.1.2", "express@5.3.0"],
  ...["@sveltejs/kit@3.5.3", "@sveltejs/adapter-node@6.0.6", "@sveltejs/vite-plugin-svelte@7.4.0", "svelte@5.63.0"],
  ...["hono@5.0.9", "@hono/node-server@2.2.0"],
];
const root = join(import.meta.dirname, "../../..");
const page = readFileSync(join(root, "docs/frameworks.md"), "utf8");
const timeouts = { timeout: 200_000, interval: 500 };

/** Returns the path and the code of the recipe below a heading. */
function recipeOf(heading: string): { readonly path: string; readonly code: string } {
  const [, path = "", code = ""] =
    /```js\n\/\/ (\S+)\n(.*?)```/s.exec(page.slice(page.indexOf(`\n## ${heading}`))) ?? [];
  return { path, code };
}

test.for(page.match(/(?<=^## ).*/gm) ?? [])(
  "the manual's recipe for %s has fewer than ten lines of code",
  (heading) => {
    expect(recipeOf(heading).code.trimEnd().split("\n").length).toBeLessThan(10);
  },
);

/** A project with a recipe. Its commands are those of a shell. */
class Project {
  readonly #dir: string;
  readonly #env: NodeJS.ProcessEnv;
  readonly #recipePath: string;
  output = "";

  constructor(tempDir: string, heading: string, files: Readonly<Record<string, string>>, env: NodeJS.ProcessEnv) {
    this.#dir = join(tempDir, heading);
    rmSync(this.#dir, { recursive: true, force: true });
    const { path, code } = recipeOf(heading);
    this.#recipePath = path;
    const manifest = JSON.stringify({ type: "module", dependencies: { quolite: "*" } });
    for (const [name, text] of Object.entries({ "package.json": manifest, [path]: code, ...files })) {
      mkdirSync(dirname(join(this.#dir, name)), { recursive: true });
      writeFileSync(join(this.#dir, name), text);
    }
    this.#env = {
      HOME: process.env.HOME,
      PATH: [join(tempDir, "node_modules/.bin"), join(root, "node_modules/.bin"), process.env.PATH].join(":"),
      NODE_OPTIONS: `--import=${join(import.meta.dirname, "loopback-only.mjs")}`,
      NEXT_TELEMETRY_DISABLED: "1",
      NO_COLOR: "1",
      ...env,
    };
  }

  /** Changes the recipe, and the other files that have the same text. */
  edit(old: string | RegExp, now: string, ...others: readonly string[]): void {
    for (const path of [this.#recipePath, ...others].map((name) => join(this.#dir, name)))
      writeFileSync(path, `${readFileSync(path, "utf8").replace(old, now)}// Edited.\n`);
  }

  async run(command: string): Promise<void> {
    await promisify(execFile)("sh", ["-c", command], { cwd: this.#dir, env: this.#env });
  }

  /** Runs `use` beside a command. Then the command must end by Ctrl-C. */
  async beside(command: string, use: () => Promise<void>): Promise<void> {
    const child = spawn("sh", ["-c", `exec ${command}`], { cwd: this.#dir, env: this.#env, detached: true });
    const ended = once(child, "close");
    let isOver = false;
    const signal = (name: NodeJS.Signals): void => void (isOver || process.kill(-Number(child.pid), name));
    child.once("close", () => {
      isOver = true;
    });
    onTestFinished(() => signal("SIGKILL"));
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (bytes: Buffer) => {
        this.output += bytes.toString();
      });
    await use().catch((error) => {
      throw new Error(`${command}: ${this.output.slice(0, 4_000)}`, { cause: error });
    });
    signal("SIGINT");
    await ended;
  }
}

const visit = `\`Visits: \${(await (await database()).execute("INSERT INTO visit VALUES(NULL)")).lastInsertId}\``;
const bundle = "esbuild server.js --bundle --platform=node --format=esm --outfile=out.mjs";

interface Server {
  readonly heading: string;
  /** The first one has the text of the page. */
  readonly files?: Readonly<Record<string, string>>;
  readonly lastLine?: string;
  readonly commands: readonly [develop: string, build: string, start: string];
}

const servers: readonly Server[] = [
  {
    heading: "Next.js",
    files: {
      "app/page.js": `import { database } from "../lib/db.js";\nexport default async function Page() { return <p>{${visit}}</p>; }\n`,
      "next.config.js": "export default { agentRules: false, experimental: { agentUpgrade: false } };",
      "app/layout.js": "export default function Layout({ children }) { return <html><body>{children}</body></html>; }",
    },
    commands: ["next dev -H 127.0.0.1", "next build", "next start -H 127.0.0.1"],
  },
  {
    heading: "SvelteKit",
    files: {
      "src/routes/+page.server.js": `import { database } from "../lib/server/db.js";\nexport const load = async () => ({ text: ${visit} });\n`,
      "src/routes/+page.svelte": "<script>let { data } = $props();</script><p>{data.text}</p>",
      "src/app.html": "<html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>",
      "vite.config.js": `import adapter from "@sveltejs/adapter-node";\nimport { sveltekit } from "@sveltejs/kit/vite";
export default { plugins: [sveltekit({ adapter: adapter() })] };`,
    },
    commands: ["vite dev --host 127.0.0.1 --port $PORT", "vite build", "node build"],
  },
  { heading: "Hono", commands: ["node --watch server.js", bundle, "node out.mjs"] },
  {
    heading: "Hono",
    lastLine: "export default app;",
    commands: ["bun --hot server.js", "bun build --target=bun server.js --outfile=out.mjs", "bun out.mjs"],
  },
  { heading: "Express", commands: ["node --watch server.js", `${bundle} --packages=external`, "node out.mjs"] },
];

describe("the framework recipes of the manual", { timeout: 900_000 }, () => {
  let tempDir = "";
  beforeAll(async () => {
    tempDir = await application(packages, "copies");
    return () => rmSync(tempDir, { recursive: true, force: true });
  }, 1_200_000);

  test.for(servers)(
    "the manual's $heading app keeps its data across a hot reload under $commands.0, and in a production build",
    async ({ heading, files = {}, lastLine, commands }) => {
      const port = await freePort();
      const project = new Project(tempDir, heading, files, { PORT: String(port) });
      if (lastLine !== undefined) project.edit(/^serve\(.*/m, lastLine);
      let last = 0;
      /** Expects a page with this word, and all visits before it. */
      const expectPage = async (word: string): Promise<void> => {
        const load = async (): Promise<string> => (await fetch(`http://127.0.0.1:${port}/`)).text();
        await expect.poll(load, timeouts).toContain(`${word}: `);
        const count = Number(new RegExp(`${word}: (\\d+)`).exec(await load())?.[1]);
        expect(count).toBeGreaterThan(last + 1);
        last = count;
      };
      const [develop, build, start] = commands;
      await project.beside(develop, async () => {
        await expectPage("Visits");
        project.edit("Visits", "Guests", ...Object.keys(files).slice(0, 1));
        await expectPage("Guests");
      });
      await project.run(build);
      await project.beside(start, () => expectPage("Guests"));
    },
  );

  test("the Vite recipe shows live query results in a browser, in development and in a production build", async () => {
    const [port, httpAddr] = [await freePort(), `127.0.0.1:${await freePort()}`];
    const origin = `http://127.0.0.1:${port}`;
    const db = await open({ memory: true, httpAddr, httpAllowOrigin: origin, schema: "CREATE TABLE visit(id)" });
    onTestFinished(() => db.close());
    const browser = await launchChromium();
    onTestFinished(() => browser.close());
    const tab = await browser.newPage();
    const files = { "index.html": `<script type="module" src="/main.js"></script>` };
    const project = new Project(tempDir, "Vite, in", files, { VITE_DATABASE: `http://${httpAddr}` });
    const expectText = (text: string) => expect.poll(() => tab.textContent("body"), timeouts).toBe(text);
    const address = `--host 127.0.0.1 --port ${port}`;
    const visitPage = () => expect.poll(async () => (await tab.goto(origin))?.status(), timeouts).toBe(200);
    await project.beside(`vite ${address}`, async () => {
      await visitPage();
      await expectText("Visits: 0");
      project.edit("Visits", "Guests");
      await db.execute("INSERT INTO visit VALUES(1)");
      await expectText("Guests: 1");
    });
    await project.run("vite build");
    await project.beside(`vite preview ${address}`, async () => {
      await visitPage();
      await expectText("Guests: 1");
      await db.execute("INSERT INTO visit VALUES(2)");
      await expectText("Guests: 2");
    });
  });

  test("the Vitest recipe passes in watch mode and in a single run", async () => {
    const project = new Project(tempDir, "Vitest", { "schema.sql": "CREATE TABLE visit(id INTEGER PRIMARY KEY);" }, {});
    const passes = (): number => project.output.match(/Tests +1 passed/g)?.length ?? 0;
    await project.beside("vitest --watch", async () => {
      await expect.poll(passes, timeouts).toBe(1);
      project.edit(/^(.*)schema: "[^"]*"/s, 'import schema from "./schema.sql?raw";\n$1schema');
      await expect.poll(passes, timeouts).toBe(2);
    });
    await project.run("vitest run");
  });
});
