import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { z } from "zod";
import { startNode, workspace } from "../../support/node-fixture.ts";
import { commandFor } from "../../support/server-process.ts";
import { anyRuntime } from "../../support/tier.ts";

const namespaces = z.record(z.string(), z.record(z.string(), z.unknown()));
const report = z.object({ values: z.array(z.object({ values: namespaces })) });
const namesOf = (values: z.infer<typeof namespaces> = {}): readonly string[] =>
  Object.entries(values).flatMap(([namespace, metrics]) => Object.keys(metrics).map((name) => `${namespace}/${name}`));

// Serving threads and the variable `BROWSER` need Linux.
test.runIf(process.platform === "linux")(
  "the samples count the requests of serving threads, no tenant may read them, and .web passes on no secret",
  async () => {
    const dir = workspace();
    const users = [
      { username: "ada", password: "secret", perms: ["all"] },
      { username: "*", perms: ["ready"] },
      { username: "tenant", password: "secret", perms: ["query", "status"], db: "acme" },
    ];
    writeFileSync(join(dir, "users"), JSON.stringify(users));
    const { url, port } = await startNode(anyRuntime, undefined, ["-http-threads", "2", "-auth", join(dir, "users")]);
    const ask = (user: string, path: string, method = "GET"): Promise<Response> =>
      fetch(url + path, { method, headers: { authorization: `Basic ${btoa(`${user}:secret`)}` } });
    await ask("ada", "/databases/acme", "POST");
    await Promise.all([1, 2, 3, 4, 5].map(() => ask("tenant", "/db/query?q=SELECT 1")));
    const newest = async (): Promise<z.infer<typeof namespaces> | undefined> =>
      report.parse(await (await ask("ada", "/metrics/samples")).json()).values.at(-1)?.values;
    await expect.poll(newest).toMatchObject({ http: { queries: 5 }, raft: { role: "Leader" } });
    const metadata = namespaces.parse(await (await ask("ada", "/metrics/metadata")).json());
    expect(namesOf(await newest())).toEqual(namesOf(metadata));
    for (const path of ["/metrics/samples", "/metrics/samples?db=acme", "/metrics/metadata"])
      expect((await ask("tenant", path)).status).toBe(401);

    const [browser, seen] = [join(dir, "browser.sh"), join(dir, "seen")];
    writeFileSync(browser, `echo "$* token=$QUOLITE_TOKEN" > ${seen}`);
    writeFileSync(seen, "");
    const [program = "", ...args] = commandFor(anyRuntime, `src/runtime/${anyRuntime}/main.ts`);
    const shell = spawnSync(program, [...args, "sql", "-p", String(port), "-u", "ada:secret", "-d", "acme", ".web"], {
      env: { ...process.env, BROWSER: `sh ${browser}`, QUOLITE_TOKEN: "secret" },
      encoding: "utf8",
    });
    const address = `http://127.0.0.1:${port}/console/?db=acme`;
    expect(shell).toMatchObject({ status: 0, stdout: `Opening the web console at ${address}\n` });
    await expect.poll(() => readFileSync(seen, "utf8")).toBe(`${address} token=\n`);
  },
);
