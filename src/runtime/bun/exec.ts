import { dlopen, ptr } from "bun:ffi";
import { existsSync, readdirSync, readlinkSync } from "node:fs";
import process from "node:process";

/** Like `process.execve`, but keeps inherited file descriptors such as a lock, which Bun would close. Throws without Linux's `/proc`. */
export function execKeepingDescriptors(path: string, args: string[], env: NodeJS.ProcessEnv): void {
  const inherited = readdirSync("/proc/self/fd").filter((name) => {
    const link = `/proc/self/fd/${name}`;
    // Anonymous inodes belong to Bun's event loop.
    return Number(name) > 2 && existsSync(link) && !readlinkSync(link).startsWith("anon_inode:");
  });
  if (inherited.length === 0) process.execve?.(path, args, env);
  const { fcntl, execve } = dlopen("libc.so.6", {
    fcntl: { args: ["int", "int", "int"], returns: "int" },
    execve: { args: ["ptr", "ptr", "ptr"], returns: "int" },
  }).symbols;
  const setFlags = 2; // F_SETFD, to clear FD_CLOEXEC.
  for (const name of inherited) fcntl(Number(name), setFlags, 0);
  // The strings follow the array of their pointers in one buffer, so that they can't be collected before it.
  const arrayOf = (texts: string[]): Buffer => {
    let offset = (texts.length + 1) * 8;
    const bytes = Buffer.concat([Buffer.alloc(offset), Buffer.from(`${texts.join("\0")}\0`)]);
    // Reading `buffer` may move the bytes, so it comes before `ptr`.
    const pointers = new BigUint64Array(bytes.buffer, bytes.byteOffset, texts.length);
    texts.forEach((text, at) => {
      pointers[at] = BigInt(ptr(bytes, offset));
      offset += Buffer.byteLength(text) + 1;
    });
    return bytes;
  };
  execve(Buffer.from(`${path}\0`), arrayOf(args), arrayOf(Object.entries(env).map((pair) => pair.join("="))));
}
