// Importing a file `with { type: "file" }` gives its path, both in a checkout and in the compiled executable.
declare module "*.wasm" {
  const path: string;
  export default path;
}
