// With an adapter, Prisma 6 runs its schema engine as WASM, and needs no binary from its own servers.
import { PrismaLibSQL } from "@prisma/adapter-libsql";

export default {
  experimental: { adapter: true },
  engine: "js",
  schema: "pushed.prisma",
  adapter: async () => new PrismaLibSQL({ url: process.env.URL, authToken: process.env.TOKEN }),
};
