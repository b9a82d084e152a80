import { FileError, type Files } from "../../ports/mod.ts";
import type { DataDirectory } from "../work/mod.ts";

/**
 * Returns files whose calls throw once the data directory or one of its lasting parts is replaced by a copy. Open handles would go on
 * writing to the original, and calls by name would damage the copy.
 */
export async function pinDirectory(files: Files, { dir, dirInode }: DataDirectory): Promise<Files> {
  const { databaseFile, hardStateFile, logDir } = await import("../files/mod.ts");
  const database = `${dir}/${databaseFile}`;
  const paths = [dir, logDir(dir), `${dir}/${hardStateFile}`, database];
  const inodes = new Map([[dir, dirInode]]);
  const call = (name: string | symbol, ...args: readonly unknown[]): unknown => {
    for (const path of paths) {
      const [pinned, found] = [inodes.get(path) ?? null, files.inode(path)];
      if (pinned !== null && found !== null && found !== pinned)
        throw new FileError("ESTALE", `${path} was replaced while this node was running, so it can't keep any write`);
      // After a load, the engine removes `db.sqlite`, and renames the loaded file to it when the node stops.
      const isGoing = args.includes(path) && (name === "rename" || name === "remove");
      inodes.set(path, isGoing ? null : path === database ? found : (pinned ?? found));
    }
    return Reflect.apply(Reflect.get(files, name) as () => unknown, files, args);
  };
  return new Proxy(files, { get: (_, name) => (name === "then" ? undefined : call.bind(null, name)) });
}
