// Synchronous start of WebAssembly instances, which the types of `src/core` do not include.
declare namespace WebAssembly {
  const Instance: new (module: Module, imports?: object) => Instance;
}
