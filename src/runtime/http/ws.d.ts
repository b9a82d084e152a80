/**
 * The used part of the package ws, which has no types of its own. It is installed under this name, because Bun replaces
 * `ws` by a module that works with Bun's own server only.
 */
declare module "web-socket-library" {
  export const WebSocketServer: import("./web-socket-upgrades.ts").UpgradingServerClass;
}
