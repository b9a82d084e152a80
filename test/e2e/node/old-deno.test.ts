/**
 * The oldest Deno that `package.json` promises can't run the HTTP server of the other runtimes. `QUOLITE_OLD_DENO` names such an
 * executable. Without it, the current Deno runs without the function by which quolite tells the two apart.
 */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { post, workspace } from "../../support/node-fixture.ts";
import { pem } from "../../support/pem.ts";
import { RawConnection } from "../../support/raw-http.ts";
import { commandFor, ServerProcess } from "../../support/server-process.ts";

const pemPath = (name: string): string => join(import.meta.dirname, `../../fixtures/tls/${name}.pem`);
const httpsFlags = (key: string): string[] => ["-http-cert", pemPath("node"), "-http-key", pemPath(key)];

async function launch(flags: readonly string[]): Promise<ServerProcess> {
  const tempDir = workspace();
  const [current = "", ...words] = commandFor("deno", "src/runtime/deno/main.ts");
  const preload = join(tempDir, "older.mjs");
  writeFileSync(preload, 'import http from "node:http";\ndelete http.setMaxIdleHTTPParsers;\n');
  const program = [process.env.QUOLITE_OLD_DENO ?? current, ...words.toSpliced(1, 0, "--preload", preload)];
  const rest = ["-raft-addr", `localhost:${await freePort()}`, ...flags, join(tempDir, "data")];
  const command = (port: number): string[] => [...program, "-http-addr", `localhost:${port}`, ...rest];
  const server = await ServerProcess.launch({ runtime: "deno", dir: tempDir, command });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  return server;
}

test("a node on an old Deno serves queries with -memory-max at 300 MiB", async () => {
  const server = await launch([`-memory-max=${300 << 20}`]);
  await server.ready("/readyz");
  expect(await post(server.url, "/db/query", ["SELECT 7"])).toContain("[[7]]");
});

test("a node on an old Deno stops on SIGTERM although a connected client sends nothing", async () => {
  const server = await launch([]);
  await server.ready("/readyz");
  const silent = new RawConnection(server.port);
  expect(await post(server.url, "/db/query", ["SELECT 7"])).toContain("[[7]]");
  await server.end("SIGTERM");
  expect(await server.ended).toBe(0);
  await silent.closed;
});

test("a node on an old Deno evicts an idle connection at -http-conns-max", async () => {
  const server = await launch(["-http-conns-max=2"]);
  await server.ready("/readyz");
  const silent = [1, 2, 3].map(() => new RawConnection(server.port));
  await Promise.any(silent.map(({ closed }) => closed));
  for (const connection of silent) connection.leave("reset");
});

test("a node on an old Deno serves HTTPS with a P-256 key", async () => {
  const { port } = await launch(httpsFlags("node-key"));
  await eventually(async () => {
    const request = get(`https://localhost:${port}/readyz`, { ca: pem("authority"), agent: false });
    expect(await once(request, "response")).toMatchObject([{ statusCode: 200 }]);
    request.destroy();
  });
});

test.each([
  ["private key does not match", httpsFlags("stranger-key")],
  [
    "-http-verify-client needs Deno 2.8",
    [...httpsFlags("node-key"), "-http-verify-client", "-http-ca-cert", pemPath("authority")],
  ],
  ["-node-cert needs Deno 2.8", ["-node-cert", pemPath("node"), "-node-key", pemPath("node-key")]],
])("a node on an old Deno refuses to start with the error: %s", async (message, flags) => {
  const server = await launch(flags);
  expect([await server.ended, server.output]).toEqual([1, expect.stringContaining(message)]);
});
