import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { compiledProgram } from "../../support/compiled-program.ts";
import { freePort } from "../../support/free-port.ts";
import { workspace } from "../../support/node-fixture.ts";
import { commandsOf, PageShell } from "../../support/page-shell.ts";
import { commandFor, ServerProcess } from "../../support/server-process.ts";
import { variant } from "../../support/variants.ts";

const root = join(import.meta.dirname, "../../..");
const read = (path: string): string => readFileSync(join(root, path), "utf8");

test("the executable starts and becomes ready with the command in docs/deploying.md", async () => {
  const { blocks, port } = await commandsOf("docs/deploying.md");
  const [compile, start = ""] = blocks[0]?.trim().split("\n") ?? [];
  expect(compile).toBe("npm run compile");
  const shell = new PageShell(workspace());
  await shell.run(`${start.replace("dist/quolite", compiledProgram)} &`);
  await expect.poll(() => fetch(`http://127.0.0.1:${port(4001)}/readyz`).then(({ status }) => status)).toBe(200);
});

test("the systemd unit's ExecStart command starts a node that stops cleanly on SIGTERM", async () => {
  const [, line = ""] = /^ExecStart=(.*)$/m.exec(read("deploy/quolite.service")) ?? [];
  const dir = join(workspace(), "data");
  const raft = await freePort();
  const server = await ServerProcess.start({
    runtime: "compiled",
    dir,
    command: (port) =>
      line
        .replace("/usr/local/bin/quolite", compiledProgram)
        .replace("/var/lib/quolite", dir)
        .replace("4001", String(port))
        .replace("4002", String(raft))
        .split(" "),
  });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  expect(await server.end("SIGTERM")).toBe(0);
  expect(existsSync(join(dir, "db.sqlite"))).toBe(true);
});

test("the systemd unit restarts without a limit, and the pods use the RuntimeDefault seccomp profile", () => {
  expect(read("deploy/quolite.service")).toMatch(/^\[Unit\][^[]*^StartLimitIntervalSec=0$.*^RestartSec=\d/ms);
  expect(read("deploy/kubernetes.yaml")).toMatch(/^ {8}seccompProfile:\n {10}type: RuntimeDefault$/m);
});

test("the Kubernetes pods spread across hosts, and the manual names the key file that the systemd unit loads", () => {
  expect(read("deploy/kubernetes.yaml")).toMatch(
    /^ {6}topologySpreadConstraints:\n {8}- topologyKey: kubernetes.io\/hostname$/m,
  );
  const [credential = "none"] = /LoadCredential=.*/.exec(read("deploy/quolite.service")) ?? [];
  expect(read("docs/deploying.md")).toContain(credential);
});

const namespaces = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
const canUnshare = spawnSync("unshare", [...namespaces, "ip", "link"]).status === 0;

describe.runIf(canUnshare)("deployment files, run in Linux namespaces", () => {
  /** Runs a scenario of `containers-program.ts` and returns its output. */
  function run(scenario: string): string {
    const program = commandFor("node", "test/e2e/deployment/containers-program.ts");
    const env = { ...process.env, TMPDIR: workspace() };
    const options = { env, encoding: "utf8", timeout: 280_000, killSignal: "SIGKILL" } as const;
    const { stdout, stderr } = spawnSync("unshare", [...namespaces, ...program, scenario], options);
    return stdout + stderr;
  }

  test("the container image's command starts and stops a single node", () => {
    expect(run("single")).toBe("a single container has started and stopped\n");
  });

  test("the three services of the Docker Compose file form a cluster", () => {
    expect(run("compose")).toBe("3 services have formed a cluster\n");
  });

  test("the Kubernetes pods form a cluster, and recover after restarting at new addresses", () => {
    expect(run("kubernetes")).toMatch(/^.* formed a cluster\n.* is back\nall pods have restarted at new addresses\n$/);
  });

  variant("a Kubernetes pod starts without its node while the runbook's ConfigMap lists it", () => {
    expect(run("held")).toBe("a listed node has stayed stopped\n");
  });

  variant("pods configured as in rqlite's Helm chart form a cluster", () => {
    expect(run("helm")).toBe("the chart's pods have formed a cluster\n");
  });
});
