/** Takes the messages of a node. The program writes them to stderr, and the library passes them to the application. */
export interface Logger {
  log(module: string, message: string): void;
}
