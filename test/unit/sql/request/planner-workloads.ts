/** Ordinary schemas, with queries whose plans depend on statistics. */

export interface WorkloadTable {
  readonly name: string;
  readonly rows: number;
  readonly columns: string;
  /** The values of row `i`, which counts from 1. `@name` picks a row of that table. */
  readonly values: string;
  /** The columns of each index. */
  readonly indexes?: readonly string[];
  /** True for a table that is filled once, and so is never analyzed before it has grown. */
  readonly isFixed?: true;
}

export interface Workload {
  readonly title: string;
  readonly tables: readonly WorkloadTable[];
  readonly queries: readonly string[];
}

const someIds = (length: number): string => Array.from({ length }, (_, at) => 7 * at + 1).join();

export const workloads: readonly Workload[] = [
  {
    title: "shop: category by name",
    tables: [
      { name: "categories", rows: 20, columns: "id INTEGER PRIMARY KEY, name", values: "i, 'c' || i", isFixed: true },
      {
        name: "products",
        rows: 60_000,
        columns: "id INTEGER PRIMARY KEY, category_id INT, price INT",
        values: "i, @categories, i % 997",
        indexes: ["category_id, price"],
      },
    ],
    queries: [
      "SELECT p.id FROM products p JOIN categories c ON c.id = p.category_id WHERE c.name = 'c7' ORDER BY p.price LIMIT 20",
      "SELECT count(*) FROM products p JOIN categories c ON c.id = p.category_id WHERE c.name = 'c7' AND p.price = 5",
    ],
  },
  {
    title: "shop: orders and items",
    tables: [
      {
        name: "orders",
        rows: 20_000,
        columns: "id INTEGER PRIMARY KEY, customer_id INT, day INT",
        values: "i, i % 3000, i / 50",
        indexes: ["customer_id"],
      },
      {
        name: "items",
        rows: 60_000,
        columns: "id INTEGER PRIMARY KEY, order_id INT, cents INT",
        values: "i, @orders, i",
        indexes: ["order_id"],
      },
    ],
    queries: [
      "SELECT o.id, sum(cents) FROM orders o LEFT JOIN items i ON i.order_id = o.id GROUP BY o.id ORDER BY 2 DESC LIMIT 3",
      "SELECT i.* FROM orders o JOIN items i ON i.order_id = o.id WHERE o.customer_id = 7",
    ],
  },
  {
    title: "shop: cart",
    tables: [
      {
        name: "cart",
        rows: 30,
        columns: "id INTEGER PRIMARY KEY, session, product_id INT",
        values: "i, 's' || (i % 5), @products",
      },
      { name: "products", rows: 60_000, columns: "id INTEGER PRIMARY KEY, price INT", values: "i, i % 997" },
    ],
    queries: [
      "SELECT sum(price) FROM products p JOIN cart c ON c.product_id = p.id",
      "SELECT p.* FROM cart c JOIN products p ON c.product_id = p.id WHERE session = 's1'",
    ],
  },
  {
    title: "shop: featured skus",
    tables: [
      {
        name: "featured",
        rows: 20,
        columns: "sku TEXT PRIMARY KEY, place INT",
        values: "'k' || (i * 900), i",
        isFixed: true,
      },
      {
        name: "products",
        rows: 60_000,
        columns: "id INTEGER PRIMARY KEY, sku TEXT UNIQUE, price INT",
        values: "i, 'k' || i, i % 997",
      },
    ],
    queries: [
      "SELECT p.* FROM products p JOIN featured f USING(sku)",
      "SELECT p.* FROM products p JOIN featured f USING(sku) ORDER BY p.id DESC LIMIT 10",
    ],
  },
  {
    title: "watch list",
    tables: [
      { name: "watched", rows: 20, columns: "user_id INTEGER PRIMARY KEY", values: "i * 37", isFixed: true },
      {
        name: "events",
        rows: 100_000,
        columns: "id INTEGER PRIMARY KEY, user_id INT, at INT",
        values: "i, i % 20000, i",
        indexes: ["user_id"],
      },
    ],
    queries: [
      "SELECT e.* FROM events e JOIN watched w ON w.user_id = e.user_id",
      "SELECT e.* FROM events e JOIN watched w ON w.user_id = e.user_id ORDER BY e.id DESC LIMIT 200",
    ],
  },
  {
    title: "status lookup",
    tables: [
      {
        name: "statuses",
        rows: 5,
        columns: "id INTEGER PRIMARY KEY, code TEXT UNIQUE, is_open INT",
        values: "i, 's' || i, i = 5",
        isFixed: true,
      },
      {
        name: "tickets",
        rows: 60_000,
        columns: "id INTEGER PRIMARY KEY, status_id INT, owner_id INT",
        values: "i, iif(i % 500, 1, 2 + i / 500 % 4), i % 400",
        indexes: ["status_id", "owner_id"],
      },
    ],
    queries: [
      "SELECT t.id FROM tickets t JOIN statuses s ON s.id = t.status_id WHERE s.is_open",
      "SELECT t.id FROM tickets t JOIN statuses s ON s.id = t.status_id WHERE s.code = 's1' AND t.owner_id = 7",
    ],
  },
  {
    title: "job queue",
    tables: [
      {
        name: "jobs",
        rows: 60_000,
        columns: "id INTEGER PRIMARY KEY, state TEXT, run_at INT",
        values: "i, iif(i > 59950,'new','done'), i",
        indexes: ["state", "run_at"],
      },
    ],
    queries: [
      "SELECT id FROM jobs WHERE state = 'new' ORDER BY run_at LIMIT 1",
      "SELECT count(*) FROM jobs WHERE state = 'new'",
      "SELECT * FROM jobs WHERE state IN ('new','retry')",
    ],
  },
  {
    title: "soft delete",
    tables: [
      {
        name: "users",
        rows: 40_000,
        columns: "id INTEGER PRIMARY KEY, deleted INT, org_id INT, email TEXT",
        values: "i, i % 1000 = 0, i % 2000, 'u' || i",
        indexes: ["org_id", "deleted"],
      },
    ],
    queries: ["SELECT * FROM users WHERE deleted = 0 AND org_id = 7", "SELECT * FROM users WHERE deleted = 1"],
  },
  {
    title: "tenant column",
    tables: [
      {
        name: "tenants",
        rows: 8,
        columns: "id INTEGER PRIMARY KEY, slug TEXT UNIQUE",
        values: "i, 't' || i",
        isFixed: true,
      },
      {
        name: "docs",
        rows: 60_000,
        columns: "id INTEGER PRIMARY KEY, tenant_id INT, folder_id INT, title",
        values: "i, @tenants, i % 6000, 't'",
        indexes: ["folder_id", "tenant_id"],
      },
    ],
    queries: [
      "SELECT * FROM docs WHERE tenant_id = 3 AND folder_id = 10",
      "SELECT d.* FROM docs d JOIN tenants t ON t.id = d.tenant_id WHERE t.slug = 't3' AND d.folder_id = 10",
    ],
  },
  {
    title: "tenant prefix keys",
    tables: [
      {
        name: "contacts",
        rows: 5000,
        columns: "tenant_id INT, id INT, email TEXT, PRIMARY KEY(tenant_id,id)",
        values: "1 + i % 4, i, 'e' || i",
        indexes: ["tenant_id, email"],
      },
      {
        name: "notes",
        rows: 50_000,
        columns: "tenant_id INT, id INT, contact_id INT, PRIMARY KEY(tenant_id,id)",
        values: "1 + (@contacts) % 4, i, @contacts",
        indexes: ["tenant_id, contact_id"],
      },
    ],
    queries: [
      "SELECT n.id FROM notes n JOIN contacts c ON c.tenant_id = n.tenant_id AND c.id = n.contact_id WHERE c.tenant_id = 1 AND c.email = 'e8'",
      "SELECT c.id, count(n.id) FROM contacts c LEFT JOIN notes n ON c.tenant_id = n.tenant_id AND c.id = n.contact_id WHERE c.tenant_id = 1 GROUP BY c.id",
    ],
  },
  {
    title: "blog tags",
    tables: [
      {
        name: "tags",
        rows: 200,
        columns: "id INTEGER PRIMARY KEY, name TEXT UNIQUE",
        values: "i, 't' || i",
        isFixed: true,
      },
      { name: "posts", rows: 8000, columns: "id INTEGER PRIMARY KEY, at INT", values: "i, i", indexes: ["at"] },
      {
        name: "post_tags",
        rows: 24_000,
        columns: "post_id INT, tag_id INT, PRIMARY KEY(post_id,tag_id)",
        values: "(i + 2) / 3, @tags",
        indexes: ["tag_id"],
      },
    ],
    queries: [
      "SELECT p.id FROM posts p JOIN post_tags x ON x.post_id = p.id JOIN tags t ON t.id = x.tag_id WHERE t.name = 't7' ORDER BY p.at DESC LIMIT 10",
      "SELECT p.id, t.name FROM posts p JOIN post_tags x ON x.post_id = p.id JOIN tags t ON t.id = x.tag_id ORDER BY p.at DESC LIMIT 10",
    ],
  },
  {
    title: "blog comments",
    tables: [
      { name: "authors", rows: 500, columns: "id INTEGER PRIMARY KEY, name", values: "i, 'a' || i" },
      {
        name: "posts",
        rows: 5000,
        columns: "id INTEGER PRIMARY KEY, author_id INT",
        values: "i, @authors",
        indexes: ["author_id"],
      },
      {
        name: "comments",
        rows: 60_000,
        columns: "id INTEGER PRIMARY KEY, post_id INT, at INT",
        values: "i, @posts, i",
        indexes: ["post_id", "at"],
      },
    ],
    queries: [
      "SELECT c.id FROM comments c JOIN posts p ON p.id = c.post_id JOIN authors a ON a.id = p.author_id ORDER BY c.at DESC LIMIT 20",
      "SELECT count(*) FROM comments c JOIN posts p ON p.id = c.post_id JOIN authors a ON a.id = p.author_id WHERE a.name = 'a7'",
    ],
  },
  {
    title: "roles",
    tables: [
      { name: "roles", rows: 6, columns: "id INTEGER PRIMARY KEY, name", values: "i, 'r' || i", isFixed: true },
      { name: "users", rows: 40_000, columns: "id INTEGER PRIMARY KEY, email TEXT UNIQUE", values: "i, 'u' || i" },
      {
        name: "user_roles",
        rows: 40_000,
        columns: "user_id INT, role_id INT, PRIMARY KEY(user_id,role_id)",
        values: "i, iif(i % 1000,1,2 + i / 1000 % 5)",
        indexes: ["role_id"],
      },
    ],
    queries: [
      "SELECT u.email FROM users u JOIN user_roles x ON x.user_id = u.id JOIN roles r ON r.id = x.role_id WHERE r.name = 'r3'",
      "SELECT r.name FROM users u JOIN user_roles x ON x.user_id = u.id JOIN roles r ON r.id = x.role_id WHERE u.email = 'u9'",
    ],
  },
  {
    title: "sensors",
    tables: [
      {
        name: "sensors",
        rows: 50,
        columns: "id INTEGER PRIMARY KEY, room TEXT",
        values: "i, 'r' || (i % 10)",
        isFixed: true,
      },
      {
        name: "readings",
        rows: 100_000,
        columns: "id INTEGER PRIMARY KEY, sensor_id INT, at INT, value",
        values: "i, @sensors, i / 50, i % 40",
        indexes: ["sensor_id, at"],
      },
    ],
    queries: [
      "SELECT s.room, avg(value) FROM readings r JOIN sensors s ON s.id = r.sensor_id WHERE r.at > 1990 GROUP BY s.room",
      "SELECT s.id, (SELECT value FROM readings WHERE sensor_id = s.id ORDER BY at DESC LIMIT 1) FROM sensors s",
      "SELECT count(*) FROM readings WHERE at = 77",
    ],
  },
  {
    title: "chat",
    tables: [
      { name: "channels", rows: 100, columns: "id INTEGER PRIMARY KEY, name", values: "i, 'c' || i" },
      {
        name: "members",
        rows: 3000,
        columns: "user_id INT, channel_id INT, seen INT, PRIMARY KEY(user_id,channel_id)",
        values: "i / 3, @channels, 79000",
      },
      {
        name: "messages",
        rows: 80_000,
        columns: "id INTEGER PRIMARY KEY, channel_id INT",
        values: "i, @channels",
        indexes: ["channel_id"],
      },
    ],
    queries: [
      "SELECT c.name, count(*) FROM messages m JOIN members x ON x.channel_id = m.channel_id AND m.id > x.seen JOIN channels c ON c.id = m.channel_id WHERE x.user_id = 7 GROUP BY c.id",
      "SELECT m.id, c.name FROM messages m JOIN channels c ON c.id = m.channel_id ORDER BY m.id DESC LIMIT 50",
    ],
  },
  {
    title: "feed",
    tables: [
      {
        name: "follows",
        rows: 6000,
        columns: "user_id INT, followed_id INT, PRIMARY KEY(user_id,followed_id)",
        values: "i / 10, i * 7 % 5003",
      },
      {
        name: "posts",
        rows: 60_000,
        columns: "id INTEGER PRIMARY KEY, author_id INT, at INT",
        values: "i, i % 5003, i",
        indexes: ["author_id, at", "at"],
      },
    ],
    queries: [
      "SELECT p.id FROM posts p JOIN follows f ON f.followed_id = p.author_id WHERE f.user_id = 7 ORDER BY p.at DESC LIMIT 20",
    ],
  },
  {
    title: "sessions",
    tables: [
      { name: "users", rows: 9000, columns: "id INTEGER PRIMARY KEY, email TEXT UNIQUE", values: "i, 'u' || i" },
      {
        name: "sessions",
        rows: 30_000,
        columns: "token TEXT PRIMARY KEY, user_id INT, expires INT",
        values: "'t' || i, @users, i",
        indexes: ["user_id", "expires"],
      },
    ],
    queries: [
      "SELECT u.* FROM sessions s JOIN users u ON u.id = s.user_id WHERE token = 't77' AND expires > 5",
      "SELECT s.* FROM sessions s JOIN users u ON u.id = s.user_id WHERE email = 'u7' AND expires > 5",
      "SELECT * FROM users WHERE id IN (3,5,7,9,11,13)",
    ],
  },
  {
    title: "ledger",
    tables: [
      {
        name: "accounts",
        rows: 300,
        columns: "id INTEGER PRIMARY KEY, code TEXT, kind TEXT",
        values: "i, 'a' || i, 'k' || (i % 5)",
        indexes: ["kind"],
        isFixed: true,
      },
      {
        name: "entries",
        rows: 80_000,
        columns: "id INTEGER PRIMARY KEY, account_id INT, day INT, cents INT",
        values: "i, @accounts, i / 100, i",
        indexes: ["account_id", "day"],
      },
    ],
    queries: [
      "SELECT a.code, sum(cents) FROM entries e JOIN accounts a ON a.id = e.account_id WHERE day = 500 AND kind = 'k1' GROUP BY 1",
      "SELECT sum(cents) FROM entries e JOIN accounts a ON a.id = e.account_id WHERE a.code = 'a7'",
      "SELECT a.code, sum(cents) FROM entries e JOIN accounts a ON a.id = e.account_id WHERE day BETWEEN 500 AND 502 GROUP BY a.id",
    ],
  },
  {
    title: "star",
    tables: [
      { name: "stores", rows: 30, columns: "id INTEGER PRIMARY KEY, city", values: "i, 'c' || i", isFixed: true },
      { name: "days", rows: 730, columns: "id INTEGER PRIMARY KEY, month", values: "i, i / 30", isFixed: true },
      { name: "goods", rows: 2000, columns: "id INTEGER PRIMARY KEY, brand", values: "i, 'b' || (i % 100)" },
      {
        name: "sales",
        rows: 80_000,
        columns: "store_id INT, day_id INT, good_id INT, cents INT",
        values: "@stores, 1 + i / 110, @goods, i",
        indexes: ["store_id", "day_id", "good_id"],
      },
    ],
    queries: [
      "SELECT sum(cents) FROM sales s JOIN stores t ON t.id = store_id JOIN days d ON d.id = day_id JOIN goods g ON g.id = good_id WHERE brand = 'b7' AND month = 3",
      "SELECT city, sum(cents) FROM sales s JOIN stores t ON t.id = store_id JOIN days d ON d.id = day_id WHERE month = 3 GROUP BY city",
    ],
  },
  {
    title: "settings",
    tables: [
      {
        name: "settings",
        rows: 10,
        columns: "key TEXT PRIMARY KEY, value INT",
        values: "'k' || i, 59900",
        isFixed: true,
      },
      { name: "log", rows: 60_000, columns: "id INTEGER PRIMARY KEY, at INT", values: "i, i", indexes: ["at"] },
    ],
    queries: ["SELECT count(*) FROM log l JOIN settings s ON l.at > s.value WHERE s.key = 'k1'"],
  },
  {
    title: "rates without index",
    tables: [
      { name: "rates", rows: 150, columns: "currency TEXT, rate REAL", values: "'c' || i, i", isFixed: true },
      {
        name: "payments",
        rows: 40_000,
        columns: "id INTEGER PRIMARY KEY, currency TEXT, user_id INT",
        values: "i, 'c' || (@rates), i % 4000",
        indexes: ["user_id"],
      },
    ],
    queries: [
      "SELECT sum(rate) FROM payments p JOIN rates r USING(currency) WHERE user_id = 7",
      "SELECT sum(rate) FROM payments p JOIN rates r USING(currency)",
    ],
  },
  {
    title: "staging without index",
    tables: [
      { name: "staging", rows: 3000, columns: "sku TEXT, price INT", values: "'k' || (i * 3), i" },
      {
        name: "products",
        rows: 12_000,
        columns: "id INTEGER PRIMARY KEY, sku TEXT, price INT",
        values: "i, 'k' || i, i",
      },
    ],
    queries: [
      "SELECT count(*) FROM products p JOIN staging s USING(sku) WHERE p.price <> s.price",
      "SELECT count(*) FROM products p LEFT JOIN staging s USING(sku) WHERE s.sku IS NULL",
    ],
  },
  {
    title: "outbox",
    tables: [
      {
        name: "outbox",
        rows: 8000,
        columns: "id INTEGER PRIMARY KEY, order_id INT",
        values: "i, i * 3",
        indexes: ["order_id"],
      },
      {
        name: "orders",
        rows: 40_000,
        columns: "id INTEGER PRIMARY KEY, customer_id INT",
        values: "i, i % 3000",
        indexes: ["customer_id"],
      },
    ],
    queries: [
      "SELECT o.id FROM orders o JOIN outbox x ON x.order_id = o.id WHERE customer_id = 7",
      "SELECT count(*) FROM orders o WHERE NOT EXISTS (SELECT 1 FROM outbox WHERE order_id = o.id)",
    ],
  },
  {
    title: "tree",
    tables: [
      {
        name: "folders",
        rows: 5000,
        columns: "id INTEGER PRIMARY KEY, parent_id INT",
        values: "i, i / 4",
        indexes: ["parent_id"],
      },
      {
        name: "files",
        rows: 40_000,
        columns: "id INTEGER PRIMARY KEY, folder_id INT, bytes INT",
        values: "i, @folders, i",
        indexes: ["folder_id"],
      },
    ],
    queries: [
      "WITH RECURSIVE s(id) AS (SELECT 70 UNION ALL SELECT f.id FROM folders f JOIN s ON f.parent_id = s.id) SELECT sum(bytes) FROM s JOIN files ON folder_id = s.id",
    ],
  },
  {
    title: "small tenant",
    tables: [
      { name: "projects", rows: 40, columns: "id INTEGER PRIMARY KEY, name", values: "i, 'p' || i" },
      {
        name: "tasks",
        rows: 3000,
        columns: "id INTEGER PRIMARY KEY, project_id INT, done INT, owner_id INT",
        values: "i, @projects, i % 10 > 0, i % 30",
        indexes: ["project_id", "owner_id", "done"],
      },
      {
        name: "times",
        rows: 9000,
        columns: "id INTEGER PRIMARY KEY, task_id INT, minutes INT",
        values: "i, @tasks, i % 60",
        indexes: ["task_id"],
      },
    ],
    queries: [
      "SELECT t.id, sum(minutes) FROM tasks t LEFT JOIN times m ON m.task_id = t.id GROUP BY t.id",
      "SELECT t.id FROM tasks t JOIN projects p ON p.id = project_id WHERE p.name = 'p7' AND done = 1",
    ],
  },
  {
    title: "bookings",
    tables: [
      {
        name: "rooms",
        rows: 40,
        columns: "id INTEGER PRIMARY KEY, site TEXT",
        values: "i, 's' || (i % 4)",
        isFixed: true,
      },
      {
        name: "guests",
        rows: 7000,
        columns: "id INTEGER PRIMARY KEY, name TEXT",
        values: "i, 'g' || i",
        indexes: ["name"],
      },
      {
        name: "bookings",
        rows: 50_000,
        columns: "id INTEGER PRIMARY KEY, room_id INT, guest_id INT, day INT",
        values: "i, @rooms, @guests, i / 40",
        indexes: ["room_id, day", "guest_id"],
      },
    ],
    queries: [
      "SELECT g.name FROM bookings b JOIN rooms r ON r.id = room_id JOIN guests g ON g.id = guest_id WHERE site = 's1' AND day = 700",
      "SELECT b.id FROM bookings b JOIN rooms r ON r.id = room_id JOIN guests g ON g.id = guest_id WHERE g.name = 'g7'",
    ],
  },
  {
    title: "attributes",
    tables: [
      {
        name: "attributes",
        rows: 25,
        columns: "id INTEGER PRIMARY KEY, name TEXT UNIQUE",
        values: "i, 'a' || i",
        isFixed: true,
      },
      { name: "things", rows: 4000, columns: "id INTEGER PRIMARY KEY, name", values: "i, 'n'" },
      {
        name: "vals",
        rows: 80_000,
        columns: "thing_id INT, attribute_id INT, value INT, PRIMARY KEY(thing_id,attribute_id)",
        values: "1 + i / 25, 1 + i % 25, i % 499",
        indexes: ["attribute_id, value"],
      },
    ],
    queries: [
      "SELECT t.id FROM things t JOIN vals v ON v.thing_id = t.id JOIN attributes a ON a.id = attribute_id WHERE a.name = 'a7' AND value = 9",
      "SELECT a.name, value FROM vals v JOIN attributes a ON a.id = attribute_id WHERE thing_id = 7",
    ],
  },
  {
    title: "ORM preloads",
    tables: [
      { name: "teams", rows: 9000, columns: "id INTEGER PRIMARY KEY, name", values: "i, 'n'" },
      {
        name: "players",
        rows: 50_000,
        columns: "id INTEGER PRIMARY KEY, team_id INT, name",
        values: "i, @teams, 'n'",
        indexes: ["team_id"],
      },
    ],
    queries: [
      `SELECT * FROM teams WHERE id IN (${someIds(100)})`,
      `SELECT * FROM players WHERE id IN (${someIds(100)})`,
      `SELECT * FROM players WHERE team_id IN (${someIds(50)})`,
    ],
  },
];
