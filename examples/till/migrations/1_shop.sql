CREATE TABLE products(sku TEXT PRIMARY KEY, name TEXT NOT NULL, cents INTEGER NOT NULL, stock INTEGER NOT NULL);
CREATE TABLE receipts(number TEXT PRIMARY KEY, at TEXT NOT NULL);
CREATE INDEX receipts_by_time ON receipts(at);
CREATE TABLE lines(
  receipt TEXT NOT NULL REFERENCES receipts,
  sku TEXT NOT NULL REFERENCES products,
  quantity INTEGER NOT NULL CHECK (quantity > 0),
  cents INTEGER NOT NULL,
  PRIMARY KEY (receipt, sku)
);
CREATE TABLE refunds(receipt TEXT PRIMARY KEY REFERENCES receipts, at TEXT NOT NULL);

-- Tills know only the views below, so the tables can change while a till is away or runs an old program.

CREATE VIEW products_v1(sku, name, cents, stock) AS SELECT sku, name, cents, stock FROM products;

CREATE VIEW receipts_v1(number, at, cents, is_refunded) AS
SELECT number, at,
  (SELECT sum(quantity * cents) FROM lines WHERE receipt = number),
  number IN (SELECT receipt FROM refunds)
FROM receipts;

CREATE VIEW sell_v1(number, at, items) AS SELECT NULL, NULL, NULL WHERE false;
CREATE TRIGGER sell_v1 INSTEAD OF INSERT ON sell_v1 BEGIN
  INSERT INTO receipts(number, at) VALUES (new.number, new.at);
  INSERT INTO lines(receipt, sku, quantity, cents)
    SELECT new.number, value ->> 'sku', value ->> 'quantity', value ->> 'cents' FROM json_each(new.items);
  UPDATE products SET stock = stock - quantity FROM lines WHERE receipt = new.number AND lines.sku = products.sku;
END;

CREATE VIEW refund_v1(number, at) AS SELECT NULL, NULL WHERE false;
CREATE TRIGGER refund_v1 INSTEAD OF INSERT ON refund_v1 BEGIN
  INSERT INTO refunds(receipt, at) VALUES (new.number, new.at);
  UPDATE products SET stock = stock + quantity FROM lines WHERE receipt = new.number AND lines.sku = products.sku;
END;

INSERT INTO products(sku, name, cents, stock) VALUES ('tea', 'Green tea', 250, 100), ('cake', 'Carrot cake', 400, 10);
