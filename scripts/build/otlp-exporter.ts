/**
 * The ES modules of the OTLP exporter load gRPC on first use, mostly through `createRequire`, which no bundler follows. Without these
 * measures, every export would fail outside of a checkout.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import type { Plugin } from "esbuild";

const name = "@opentelemetry/exporter-metrics-otlp-grpc";

/** For Bun's command line, which takes no plugins: the path of the exporter's CommonJS build, in the form of `tsconfig.json`. */
export const commonJsExporter = { [name]: [createRequire(import.meta.url).resolve(name)] };

const lazyLoad = /(?:\(\/\* @__PURE__ \*\/ __require\(\)\)|await import)\("@grpc\/grpc-js"\)/g;

/** For esbuild. It replaces `import()` too, because a split bundle gives that only the default export of a CommonJS package. */
export const eagerGrpc: Plugin = {
  name: "static imports of gRPC",
  setup(bundler) {
    bundler.onLoad({ filter: /otlp-grpc-exporter-base[\\/].*\.mjs$/ }, ({ path }) => {
      const contents = readFileSync(path, "utf8").replace(lazyLoad, "bundledGrpc");
      if (contents.includes('("@grpc/grpc-js")')) throw new Error(`${path} loads gRPC in an unknown way`);
      return { contents: `import * as bundledGrpc from "@grpc/grpc-js";\n${contents}` };
    });
  },
};
