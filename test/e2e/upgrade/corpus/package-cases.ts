/** The npm package: its manifest, its declared types, and the results of its calls. */
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Answer } from "./answers.ts";
import { run } from "./command-cases.ts";
import { startHub } from "./guest-cases.ts";
import type { Stage } from "./stage.ts";

/** Returns each export and each member of an interface in a file of declarations as one line, without comments. */
function declarationsIn(text: string): readonly string[] {
  const statements = text.replace(/\/\*[\s\S]*?\*\/|^import .*/gm, "").split(/^(?=[a-z])/m);
  const oneLine = (part: string): string => part.replace(/\s+/g, " ").trim();
  return statements.map(oneLine).flatMap((statement, index) => {
    const name = /^(?:export )?interface (\w+)/.exec(statement)?.[1];
    if (name === undefined) return statement === "" ? [] : [statement];
    const [head = "", ...members] = (statements[index] ?? "").replace(/^\}\s*$/m, "").split(/^ {2}(?=[\w<])/m);
    return [oneLine(head), ...members.map((member) => `${name}: ${oneLine(member)}`)];
  });
}

/** Installs the package on the stage, and uses it. */
export async function packageAnswers(stage: Stage): Promise<readonly Answer[]> {
  const { packageDir, runtime } = stage.subject;
  const read = (name: string): string => readFileSync(join(packageDir, name), "utf8");
  const manifest = JSON.parse(read("package.json"));
  const listed = ["bin", "exports", "engines"].flatMap((field) =>
    Object.entries(manifest[field]).map(([name, value]) => `${field}: ${name}${field === "engines" ? value : ""}`),
  );
  const declarations = ["library", "client", "drizzle", "kysely", "prisma"].map((entry) => ({
    name: `${entry}.d.ts`,
    lines: declarationsIn(read(`${entry}.d.ts`)),
    mayGrow: true,
  }));

  cpSync(packageDir, join(stage.dir, "node_modules/quolite"), { recursive: true });
  stage.file("package.json", JSON.stringify({ type: "module", dependencies: { quolite: "*" } }));
  const program = stage.file("program.ts", readFileSync(join(import.meta.dirname, "library-program.ts")));
  const { port } = await stage.node("n1");
  const hub = await startHub(stage);
  const args = [`http://127.0.0.1:${port}`, hub.url, hub.tokenFile];
  const { code, stdout, stderr } = await run(stage, [...runtime, program, ...args]);
  if (code !== 0) throw new Error(`the program that uses the package ended with ${code}:\n${stderr}`);
  return [{ name: "package.json", lines: listed, mayGrow: true }, ...declarations, ...JSON.parse(stdout)];
}
