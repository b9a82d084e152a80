/**
 * How migration tools mark their files. Atlas, wrangler and many others only number them, which needs no entry, and Drizzle 0.x lists
 * them in a journal. A pattern for a comment is matched against the whole comment, including its dashes.
 */
export interface Convention {
  readonly tool: string;
  /** Each step is a subdirectory with a file of this name. */
  readonly nestedFile?: string;
  /** Names of files that undo a step, in lower case. */
  readonly undoFile?: RegExp;
  /** Steps that are programs, by their name and by what they must contain. */
  readonly program?: { readonly name: RegExp; readonly text?: RegExp };
  /** The comment before the SQL that applies a step. */
  readonly up?: RegExp;
  /** The comment before the SQL that undoes it, in lower case. */
  readonly down?: RegExp;
  /** A comment that ends a statement, with or without a semicolon. */
  readonly statementEnd?: RegExp;
  /** Comments that ask for something that we can't do, or that may be a misspelled `down`, in lower case. */
  readonly unsupported?: RegExp;
  /** What the tool would substitute: everywhere, or between the comments `on` and `off`. */
  readonly variables?: { readonly pattern: RegExp; readonly on?: RegExp; readonly off?: RegExp };
  /** Marks a file that sums up all earlier steps: by its name, or by its first line. */
  readonly snapshot?: RegExp;
  /** Names with a version of several parts, by which they are ordered. */
  readonly versionedFile?: RegExp;
  /** Names of files that the tool runs repeatedly, after all others. We run them once. */
  readonly repeatedFile?: RegExp;
  /** Names of files that the tool runs on other occasions than a step, unless they are a `repeatedFile`. */
  readonly hookFile?: RegExp;
}

export const conventions = {
  prisma: { tool: "Prisma and Drizzle 1", nestedFile: "migration.sql" },
  diesel: { tool: "Diesel", nestedFile: "up.sql", undoFile: /^down\.sql$/i },
  golangMigrate: { tool: "golang-migrate and sqlx", undoFile: /\.down\.sql$/i },
  postgrator: {
    tool: "Postgrator",
    undoFile: /^\d+\.undo\.|\.undo\.sql$/i,
    program: { name: /^\d+\.do\.(?:.*\.)?[cm]?js$/ },
  },
  yoyo: { tool: "yoyo", undoFile: /(?:^|\.)rollback\.sql$/, program: { name: /^\d.*\.py$/, text: /\byoyo\b/ } },
  flyway: {
    tool: "Flyway",
    versionedFile: /^[VB](\d+(?:[._]\d+)*)(?:__|\.sql$)/i,
    undoFile: /^U\d+(?:[._]\d+)*__/i,
    snapshot: /^B\d+(?:[._]\d+)*__/,
    repeatedFile: /^R__|^afterMigrate(?:Applied)?(?:__|\.sql$)/,
    hookFile: /^(?:(?:before|after)[A-Z][A-Za-z]+|createSchema)(?:__|\.sql$)/,
    program: { name: /^V\d[\d._]*__.*\.(?:java|kt|scala|py|sh|bash|ps1|bat|cmd)$/ },
  },
  goose: {
    tool: "goose",
    up: /^--+\s*\+\s*goose\s+up\b/i,
    down: /^--+\s*\+\s*goose\s+down\b/i,
    statementEnd: /^--\s*\+goose\s+StatementEnd\b/i,
    unsupported: /^--\s*\+goose\b(?!\s+(?:up|down|statement(?:begin|end)|no transaction|envsub o(?:n|ff))\b)/,
    variables: {
      pattern: /\$\{.*?\}|\$[a-z_]\w*/i,
      on: /^--\s*\+goose\s+envsub on/i,
      off: /^--\s*\+goose\s+envsub off/i,
    },
    program: { name: /^\d+_.*(?<!_test)\.go$/, text: /\bgoose\b/ },
  },
  sqlMigrate: {
    tool: "sql-migrate",
    up: /^--+\s*\+\s*migrate\s+up\b/i,
    down: /^--+\s*\+\s*migrate\s+down\b/i,
    statementEnd: /^--\s*\+migrate\s+StatementEnd\b/i,
    unsupported: /^--\s*\+migrate\b(?!\s+(?:up|down|statement(?:begin|end))\b)/,
  },
  dbmate: { tool: "dbmate", up: /^--+\s*migrate:(?:up\b|\s+up$)/i, down: /^--+\s*migrate:(?:down\b|\s+down$)/i },
  tern: { tool: "tern", down: /^--+ create above \/ drop below --+$/, variables: { pattern: /\{\{.*?\}\}/ } },
  myBatis: {
    tool: "MyBatis",
    down: /^--\s*\/\/\s*@UNDO\b/i,
    variables: { pattern: /\$\{.*?\}/ },
    hookFile: /^bootstrap\.sql$/,
  },
  play: { tool: "Play", up: /^(?:#|--)[-# \t]*!Ups\b/, down: /^(?:#|--)[-# \t]*!downs\b/ },
  atlas: {
    tool: "Atlas",
    up: /^-- migration\.sql --$/,
    down: /^-- down\.sql --$/,
    unsupported: /^-- checks(?:\/.*)?\.sql --$/,
    snapshot: /^-- atlas:checkpoint\b/,
  },
} as const satisfies Record<string, Convention>;

export const allConventions: readonly Convention[] = Object.values(conventions);

/** The marks of the npm package sqlite and of home-made runners. They are ordinary words, so they only count in the right context. */
export const plainWords = {
  /** `-- Up`, `-- ==== UP MIGRATION ====`, `-- Up: add the notes` */
  up: /^[-=*#@+[/\s]+(?:migrat(?:e|ion):? )?up(?: migration| script)?(?:[-=*#:\]/\s]*$|\s*[:(]| - )/i,
  /** `-- Down`, `-- ==== DOWN MIGRATION ====` */
  down: /^[-=*#@+[/\s]+(?:migrat(?:e|ion):? )?down(?: migration| script)?[-=*#:\]/\s]*$/i,
  /** `-- Up` or `-- Down` as the npm package sqlite writes them, without a colon or a description. */
  bare: /^\W+(?:up|down)(?: migration)?[^\w:]*$/i,
  /** `-- Down: drop the notes` */
  likelyDown: /^[-=*#@+[\s]+down(?: migration| script)?(?:\s*[:(]| [-/] )/i,
  /** `-- Rollback`, `-- Undo script:`, in lower case */
  rollback: /^[-=*#@+[/\s]+(?:rollback|undo|revert|downgrade)(?: migration| script| sql)?[-=*#:\]/\s]*$/,
  /** `-- down payment` */
  unlikelyDown: /^--\s*down\b/i,
  /** A comment in lower case that begins with a word for undoing. Its groups are the word and the rest. */
  undoing:
    /^[^a-z]*(?:to |migrat(?:e|ion):? )?(down(?:grade)?|roll(?:ing)?[- ]?back|undo|rever(?:t|se))(?:ing)?(?![a-z])(.*)/s,
  /** What follows that word in a heading, which has no subject of its own: `-- Down SQL` or `-- Undo the above:`, but not `-- Undo step 12`. */
  restOfHeading:
    /^(?:[ _](?:the|this|above|all|everything|migrations?|steps?|changes?|statements?|manually))*(?: *$| *(?![-/#]\w)[^\w '"`]|[ _](?:sql|script|section|instructions|plan|if|in case|for)\b)/,
  /** Such a word as part of an application's own term: `down payments` or `reverse lookup`, but not `reverse the rename` or `downgrade schema`. */
  everyday:
    /^(?:down|downgrade|reverse)[ _-](?!(?:the|this|it|of|to|above|below|goes|here|path|part|operation|migration|script|sql|schema|query|queries|statement|change|rollback|revert|undo)s?\b)[a-z]/,
  /** A header in lower case that denies that the step can be undone, or says how to get back what it removes: `-- Down: not needed`. */
  noteOnRemoval:
    /(?::| is| -) (?:(?:none|nothing|n\/a|no-?op|irreversible|impossible|unsupported|not (?:possible|needed|required|supported|provided|available|reversible))(?! ?\w)|re-?(?:create|add)\b|restore .*backup)/,
  /** Words by which the names of two files can differ, as in `1_notes_up.sql` and `1_notes_down.sql`. */
  upInName: /^(?:up|do|upgrade|forward|apply|v)$/,
  downInName: /^(?:down|undo|downgrade|rollback|revert|u)$/,
} as const;
