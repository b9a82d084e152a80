/**
 * Containers of quolite's image without a container engine. Each has its own network address, host name, processes and
 * read-only file system, as the Dockerfile describes it. Runs as root in network, mount and process namespaces of its own.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { chmodSync, cpSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "yaml";
import { packageDir } from "../../support/installed-package.ts";
import { DnsServer } from "../clustering/dns-server.ts";

const root = join(import.meta.dirname, "../../..");
const domain = "default.svc.cluster.local";
const router = "10.42.0.1";

const run = (program: string, ...args: readonly string[]): string => execFileSync(program, args, { encoding: "utf8" });

/** Returns the ID of a process's only child, or "". */
const childOf = (pid: number): string => readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();

/** Returns the YAML documents of a file in `deploy`. */
export const documentsOf = (name: string): readonly unknown[] =>
  readFileSync(join(root, "deploy", name), "utf8")
    .split(/^---$/m)
    .map((text) => parse(text, { merge: true }));

/** Makes the image's file system: this machine's `/usr` instead of Alpine, then the last stage of the Dockerfile. */
function makeImage(): string {
  const image = mkdtempSync(join(tmpdir(), "quolite-image-"));
  chmodSync(image, 0o755);
  for (const dir of ["bin", "usr", "etc", "proc", "dev", "tmp"]) mkdirSync(join(image, dir));
  for (const dir of ["lib", "lib64"]) symlinkSync(`usr/${dir}`, join(image, dir));
  symlinkSync("/usr/bin/sh", join(image, "bin/sh"));
  writeFileSync(join(image, "etc/resolv.conf"), `nameserver ${router}\nsearch ${domain}\noptions ndots:5 timeout:1\n`);
  writeFileSync(join(image, "etc/hosts"), "");
  const [, stage = ""] = readFileSync(join(root, "Dockerfile"), "utf8").split(/^FROM system$/m);
  for (const [, word, rest = ""] of stage.replaceAll("\\\n", "").matchAll(/^(COPY|RUN) (?:--from=build )?(.*)$/gm)) {
    if (word === "COPY") {
      const paths = rest.split(" ");
      const dir = join(image, paths.pop() ?? "");
      // No pod loads extensions, so none needs the JIT kind.
      for (const path of paths.filter((path) => !path.endsWith("-jit"))) {
        const source = path.replace("/quolite/dist/npm", packageDir).replace("/quolite/", `${root}/`);
        cpSync(source, join(dir, path.replace(/.*\//, "")));
      }
    } else if (!rest.startsWith("adduser ")) {
      run("unshare", "--mount", "sh", "-c", `mount --bind /usr ${image}/usr && chroot ${image} sh -c "$0"`, rest);
    }
  }
  return image;
}

/** The network of the containers, with a name server. */
export class PodNetwork {
  readonly #image = makeImage();
  readonly #dns: DnsServer;
  #addresses = 10;

  private constructor(dns: DnsServer) {
    this.#dns = dns;
  }

  static async create(): Promise<PodNetwork> {
    run("mount", "-t", "tmpfs", "tmpfs", "/run");
    run("ip", "link", "set", "lo", "up");
    run("ip", "link", "add", "pods", "type", "bridge");
    run("ip", "address", "add", `${router}/24`, "dev", "pods");
    run("ip", "link", "set", "pods", "up");
    const dns = await DnsServer.start(router);
    if (dns === null) throw new Error("no name server can be started here");
    return new PodNetwork(dns);
  }

  /** Creates a container that is not running yet. */
  pod(options: PodOptions): Pod {
    return new Pod(this, options);
  }

  /** Puts a file into all containers, as a mounted Secret does. */
  provide(dir: string, name: string, text: string): void {
    mkdirSync(join(this.#image, dir), { recursive: true });
    writeFileSync(join(this.#image, dir, name), text);
  }

  /** Gives a name new addresses. */
  point(name: string, addresses: readonly string[]): void {
    for (const known of [name, `${name}.${domain}`]) this.#dns.hosts.set(known, addresses);
  }

  /** Creates SRV records for port 4002 of the hosts. Only the full name has them, as in Kubernetes. */
  publish(service: string, hosts: readonly string[]): void {
    const records = hosts.map((target) => ({ port: 4002, target }));
    this.#dns.services.set(`${service}.${domain}`, records);
  }

  nextAddress(): string {
    return `10.42.0.${++this.#addresses}`;
  }

  get image(): string {
    return this.#image;
  }
}

export interface PodOptions {
  /** Its name, with the domain that Kubernetes gives it. */
  readonly host: string;
  readonly args: readonly string[];
  /** The command instead of the image's entrypoint. */
  readonly command?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Mount point of the volume in the container. */
  readonly volume?: string;
}

/** One container. Its volume outlives it; its address doesn't. */
export class Pod {
  readonly #network: PodNetwork;
  readonly #options: PodOptions;
  readonly #volume = mkdtempSync(join(tmpdir(), "quolite-volume-"));
  #starts = 0;
  #process: ChildProcess | null = null;
  #output = "";
  address = "";

  constructor(network: PodNetwork, options: PodOptions) {
    this.#network = network;
    this.#options = options;
    run("chmod", "1777", this.#volume);
  }

  get url(): string {
    return `http://${this.address}:4001`;
  }

  get output(): string {
    return this.#output;
  }

  /** Whether the container was started and has ended by itself. */
  get isOver(): boolean {
    return this.#process !== null && this.#process.exitCode !== null;
  }

  /** Starts the container with a new address, as user 1000 or another. */
  start(user = 1000): void {
    const { host, args, command = ["docker-entrypoint.sh"], env = {}, volume = "/rqlite/file" } = this.#options;
    const name = host.replace(/\..*/, "");
    const space = `${name}-${++this.#starts}`;
    this.address = this.#network.nextAddress();
    const end = `pod${this.address.replace(/.*\./, "")}`;
    run("ip", "netns", "add", space);
    run("ip", "link", "add", end, "type", "veth", "peer", "name", "eth0", "netns", space);
    run("ip", "link", "set", end, "master", "pods", "up");
    run("ip", "-n", space, "address", "add", `${this.address}/24`, "dev", "eth0");
    for (const link of ["lo", "eth0"]) run("ip", "-n", space, "link", "set", link, "up");
    this.#network.point(host, [this.address]);

    const hosts = join(tmpdir(), `hosts-${space}`);
    writeFileSync(hosts, `127.0.0.1 localhost\n${this.address} ${host} ${name}\n`);
    const image = this.#network.image;
    const setUp = [
      `hostname ${name}`,
      `mount --bind ${image} ${image}`,
      `mount --bind /usr ${image}/usr`,
      `mount --bind ${this.#volume} ${image}${volume}`,
      `mount --bind ${hosts} ${image}/etc/hosts`,
      `mount -t proc proc ${image}/proc`,
      `mount --rbind /dev ${image}/dev`,
      `mount -o remount,bind,ro ${image}`,
      `mount -o remount,bind,ro ${image}/usr`,
      `exec env -i PATH=/bin:/usr/bin:/usr/sbin "$@"`,
    ].join(" && ");
    const variables = Object.entries(env).map(([key, value]) => `${key}=${value}`);
    const entry = ["chroot", `--userspec=${user}:${user}`, image, ...command, ...args];
    const spaces = ["unshare", "--uts", "--mount", "--pid", "--fork", "--kill-child"];
    const child = spawn("ip", ["netns", "exec", space, ...spaces, "sh", "-c", setUp, "sh", ...variables, ...entry], {
      stdio: ["ignore", "pipe", "pipe"],
    });
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (bytes: Buffer) => {
        this.#output += bytes.toString();
      });
    }
    this.#process = child;
  }

  /** Name of the program that the container's first process has started, or "". */
  get runs(): string {
    const first = childOf(this.#process?.pid ?? 0);
    const child = first === "" ? "" : childOf(Number(first));
    return child === "" ? "" : readFileSync(`/proc/${child}/comm`, "utf8").trim();
  }

  /** Sends a signal to the container's first process. Returns its exit code, or null if the signal ended it. */
  async end(signal: "TERM" | "KILL"): Promise<number | null> {
    const child = this.#process;
    if (child === null) throw new Error(`${this.#options.host} is not running`);
    const ended = new Promise<number | null>((resolve) => child.once("close", resolve));
    run("kill", `-${signal}`, childOf(child.pid ?? 0));
    this.#process = null;
    return ended;
  }
}
