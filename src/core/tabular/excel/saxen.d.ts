/** The part of saxen that quolite uses. The package has no types. */
declare module "saxen" {
  export class Parser {
    on(event: "openTag", listener: (name: string, attributes: () => Record<string, string>) => void): this;
    on(event: "closeTag", listener: (name: string, decode: unknown, isSelfClosing: boolean) => void): this;
    on(event: "error", listener: (error: Error) => void): this;
    on(event: "text" | "cdata", listener: (text: string) => void): this;
    parse(xml: string): void;
    write(xml: string): this;
    end(): void;
  }
  export function decode(text: string): string;
}
