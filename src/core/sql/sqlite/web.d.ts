// The part of WebAssembly that the `sql` modules use. Declared here because core is compiled without the web's types.
declare namespace WebAssembly {
  interface ModuleExportDescriptor {
    readonly kind: string;
    readonly name: string;
  }
  interface ModuleImportDescriptor extends ModuleExportDescriptor {
    readonly module: string;
  }
  class Module {
    constructor(bytes: Uint8Array);
    static customSections(module: Module, name: string): ArrayBuffer[];
    static exports(module: Module): ModuleExportDescriptor[];
    static imports(module: Module): ModuleImportDescriptor[];
    private readonly opaque: never;
  }
  class CompileError extends Error {}
  class RuntimeError extends Error {}
  class Instance {
    constructor(module: Module, imports: object);
    readonly exports: { readonly [name: string]: unknown };
  }
  class Memory {
    readonly buffer: ArrayBuffer;
    /**
     * Grows by `pages` of 64 KiB and returns the previous number of pages. Throws a RangeError if there is no memory.
     */
    grow(pages: number): number;
    constructor(limits: { readonly initial: number; readonly maximum: number });
  }
  class Global {
    constructor(type: { readonly value: "i32"; readonly mutable: boolean }, value: number);
    value: number;
  }
  /** The functions that C calls through pointers, which are indexes into this table. */
  class Table {
    readonly length: number;
    get(at: number): unknown;
    set(at: number, call: unknown): void;
    /** Returns the previous length. */
    grow(by: number): number;
    private constructor();
  }
  function instantiate(module: Module, imports: object): Promise<Instance>;
  function compile(bytes: Uint8Array): Promise<Module>;
}
