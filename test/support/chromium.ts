/** The Chromium of this machine, driven by Playwright. */
import { spawnSync } from "node:child_process";
import { type Browser, chromium } from "playwright-core";

/** The same engine twice. The first starts no windows, tabs or services of a browser around it. */
const programs = ["chromium-headless-shell", "chromium"];
const executablePath = spawnSync("which", programs, { encoding: "utf8" }).stdout?.split("\n")[0] ?? "";
export const hasChromium = executablePath !== "";

/** It resolves no names, so that it reaches this machine only. */
const args = [
  ...["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic"],
  "--no-first-run",
  // Equal pages give equal pictures.
  ...["--disable-gpu", "--disable-partial-raster", "--font-render-hinting=none", "--disable-lcd-text"],
  "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1 , EXCLUDE localhost",
];

/** Starts a headless browser with an empty profile. */
export const launchChromium = (): Promise<Browser> => chromium.launch({ executablePath, args });
