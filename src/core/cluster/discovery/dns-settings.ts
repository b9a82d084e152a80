import { done, failed, type MemberReader, type Outcome } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";

/** The records to look up. */
export type DnsSettings =
  | { readonly mode: "dns"; readonly name: string; readonly port: number }
  | { readonly mode: "dns-srv"; readonly name: string; readonly service: string };

const defaultName = "rqlite";

/** Reads the settings of the modes `dns` and `dns-srv` from `-disco-config`, with rqlite's names. */
export function readDnsSettings(
  reader: MemberReader,
  mode: DnsSettings["mode"],
  { raftAddress }: Pick<Config, "raftAddress">,
): Outcome<DnsSettings> {
  const name = reader.value("name") ?? defaultName;
  if (typeof name !== "string" || name === "") return failed("name must be a host name");
  if (mode === "dns-srv") {
    const service = reader.value("service") ?? defaultName;
    const isService = typeof service === "string" && service !== "";
    return isService ? done({ mode, name, service }) : failed("service must be the name of a service");
  }
  const port = reader.value("port") ?? raftAddress.port ?? 0;
  const isPort = typeof port === "number" && Number.isInteger(port) && port > 0 && port <= 65_535;
  return isPort ? done({ mode, name, port }) : failed("port must be a number from 1 to 65535");
}
