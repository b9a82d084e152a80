import { get } from "node:https";
import { expect, test } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { workspace } from "../../support/node-fixture.ts";
import { adminFunction, commandsOf, PageShell } from "../../support/page-shell.ts";
import { commandFor } from "../../support/server-process.ts";

const isReady = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    get({ host: "127.0.0.1", port, path: "/readyz", rejectUnauthorized: false }, ({ statusCode }) =>
      resolve(statusCode === 200),
    ).on("error", () => resolve(false));
  });

test("the first commands of docs/security.md secure three nodes, and create, use and list a token", async () => {
  const { under, port } = await commandsOf("docs/security.md");
  const [key = "", start = "", connect = ""] = under("Secure three nodes");
  /** All three machines are this one, so each gets its own two ports. */
  const local = (commands: string): string =>
    commands.replace("-H host1", `-H localhost -p ${port(4001)}`).replace(/host(\d):(\d+)/g, (_, host, named) => {
      const httpPort = 3999 + 2 * Number(host);
      return `localhost:${port(Number(named) === port(4001) ? httpPort : httpPort + 1)}`;
    });
  const shell = new PageShell(workspace());
  await shell.run(`quolite() { ${commandFor("bun", "src/runtime/bun/main.ts").join(" ")} "$@"; }`);
  await shell.run(key);
  for (const host of ["host1", "host2", "host3"]) {
    const own = start.replace(/^.*/, (firstLine) => firstLine.replaceAll("host1", host));
    await shell.run(local(own).replace(" data\n", ` ${host} &`));
  }
  for (const named of [4001, 4003, 4005])
    await eventually(async () => expect(await isReady(port(named)), shell.output).toBe(true));
  const connected = await shell.run(local(connect));
  for (const named of [4001, 4003, 4005]) expect(connected).toContain(`"api_addr":"https://localhost:${port(named)}"`);
  expect(connected).toMatch(/\b1\n/);
  expect(
    await shell.run(`curl -s -w 'status %{http_code}' --cacert ca.pem https://localhost:${port(4003)}/nodes`),
  ).toContain("status 401");
  // A node is ready before its bootstrap loop ends, and only then prints how to connect.
  await expect.poll(() => shell.output).toContain("the shell also needs a token in QUOLITE_TOKEN");
  expect(shell.output).not.toMatch(/ql[kan]_/);

  const [tokens = ""] = under("Tokens");
  expect(await shell.run(adminFunction + local(tokens))).toMatch(/"values":\[\[1\]\].*"name":"acme-app","perms"/s);

  expect(await shell.run(local(under("Changing a token")[0] ?? ""))).toContain('"tables":{"orders":["read"]}');
  expect(await shell.run(`${local(under("Rotating a secret")[0] ?? "")}\ncat reports.token`)).toMatch(/qlt_\w{32}/);

  const [allowed = "", refused = ""] = under("Limiting a token to tables");
  const answers = await shell.run(local(allowed));
  expect(answers).toMatch(/"rows_affected":1.*"values":\[\[21\.5\]\].*"rows_affected":1/s);
  expect(answers).not.toContain('"error"');
  expect((await shell.run(local(refused))).split('"error"').slice(1)).toEqual([
    expect.stringMatching(/read/),
    expect.stringMatching(/read.*password_hashes/),
    expect.stringMatching(/schema/),
  ]);
});

test("the commands of docs/security.md make a cluster with users and certificates", async () => {
  const page = await commandsOf("docs/security.md");
  const { under, port } = page;
  const blocks = under("Using your own users and certificates");
  const [certificates = "", users = "", nodes = "", requests = ""] = blocks;
  expect(blocks).toHaveLength(4);
  const [tokenKeys = ""] = (await commandsOf("docs/reference/security.md", page)).under("JSON Web Tokens");
  const shell = new PageShell(workspace());
  await shell.run(certificates);
  await shell.run(users);
  await shell.run(nodes);
  for (const named of [4001, 4003, 4005])
    await eventually(async () => expect(await isReady(port(named)), shell.output).toBe(true));
  const output = await shell.run(requests);
  expect(output).toContain('{"results":[{}]}');
  for (const name of ["n1", "n2", "n3"])
    expect(output).toMatch(new RegExp(`"${name}":\\{"id":"${name}","api_addr":"https://localhost:\\d+"`));
  expect(output).toContain("[+]db ok");
  await shell.run(tokenKeys);
  expect(await shell.run("cat secrets/tokens.pem")).toContain("-----BEGIN PUBLIC KEY-----");
  // Requests without a user are refused.
  const refused = await shell.run(
    `curl -s -o refused.txt -w '%{http_code}' --cacert secrets/ca.pem https://localhost:${port(4001)}/status`,
  );
  expect(refused).toContain("401");

  const scrape = `curl -s --cacert secrets/ca.pem -u "prometheus:$(cat secrets/prometheus-password)"`;
  expect(await shell.run(`${scrape} https://localhost:${port(4003)}/metrics`)).toContain("quolite_raft_leader_known 1");
});
