/**
 * Adds to the archives in `dist/release` the npm package, a bill of materials and checksums of all files.
 * `node scripts/build/release-papers.ts`
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { shippedPackages } from "./package-bundle.ts";

const root = join(import.meta.dirname, "../..");
const out = join(root, "dist/release");

/** The used part of npm's list, which is CycloneDX. */
const Bill = z.looseObject({
  metadata: z.looseObject({ component: z.looseObject({ name: z.string() }) }),
  components: z.array(z.looseObject({ "bom-ref": z.string(), properties: z.unknown() })),
  dependencies: z.array(z.looseObject({ ref: z.string(), dependsOn: z.array(z.string()).default([]) })),
});

/** Returns npm's list of all packages, reduced to those inside a release. */
async function billOfMaterials(): Promise<z.infer<typeof Bill>> {
  const listed = execFileSync("npm", ["sbom", "--sbom-format=cyclonedx"], { cwd: root, maxBuffer: 64 * 1024 * 1024 });
  const bill = Bill.parse(JSON.parse(listed.toString()));
  // The executables contain Bun or Deno.
  const inside = new Set((await shippedPackages()).map(({ name, version }) => `${name}@${version}`));
  const isInside = (ref: string): boolean => inside.has(ref) || /^(?:bun|deno)@/.test(ref);
  const self = `quolite@${bill.metadata.component.version}`;
  return {
    ...bill,
    metadata: { ...bill.metadata, component: { ...bill.metadata.component, name: "quolite", properties: [] } },
    // npm marks each as a development dependency, because the published package is a bundle.
    components: bill.components
      .filter((component) => isInside(component["bom-ref"]))
      .map((component) => ({ ...component, properties: [] })),
    dependencies: bill.dependencies
      .filter(({ ref }) => ref === self || isInside(ref))
      .map((entry) => ({ ...entry, dependsOn: entry.dependsOn.filter(isInside) })),
  };
}

mkdirSync(out, { recursive: true });
execFileSync(process.execPath, [join(root, "scripts/build/build.ts")], { stdio: "inherit" });
execFileSync("npm", ["pack", "--pack-destination", out, join(root, "dist/npm")], { stdio: "inherit" });
const bill = await billOfMaterials();
writeFileSync(join(out, "bill-of-materials.cdx.json"), `${JSON.stringify(bill, null, 2)}\n`);
const sums = readdirSync(out)
  .filter((name) => name !== "SHA256SUMS")
  .sort()
  .map(
    (name) =>
      `${createHash("sha256")
        .update(readFileSync(join(out, name)))
        .digest("hex")}  ${name}\n`,
  )
  .join("");
writeFileSync(join(out, "SHA256SUMS"), sums);
process.stdout.write(sums);
console.log(`${bill.components.length} packages of others are inside`);
