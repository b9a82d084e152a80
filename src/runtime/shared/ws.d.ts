/** The package ws is installed under another name, because Bun replaces `ws` with a module that only works with `Bun.serve`. */
declare module "web-socket-library" {
  export { WebSocket, WebSocketServer } from "ws";
}
