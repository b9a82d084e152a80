// What the manual of gorqlite shows, on the nodes whose URLs are the arguments, the first of which is about to die.
package main

import (
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/rqlite/gorqlite"
	_ "github.com/rqlite/gorqlite/stdlib"
)

func check(err error) {
	if err != nil {
		log.Output(2, err.Error())
		os.Exit(1)
	}
}

func expect(ok bool, found ...any) {
	if !ok {
		log.Output(2, fmt.Sprint("found ", found))
		os.Exit(1)
	}
}

func with(query string, arguments ...any) gorqlite.ParameterizedStatement {
	return gorqlite.ParameterizedStatement{Query: query, Arguments: arguments}
}

func main() {
	log.SetFlags(log.Lshortfile)
	conn, err := gorqlite.Open(os.Args[1])
	check(err)
	leader, err := conn.Leader()
	check(err)
	peers, err := conn.Peers()
	check(err)
	expect(len(peers) == 3 && peers[0] == leader, leader, peers)

	_, err = conn.WriteOne("CREATE TABLE agents (id INTEGER PRIMARY KEY, name TEXT, since DATETIME)")
	check(err)
	results, err := conn.Write([]string{
		"INSERT INTO agents(id, name) VALUES (125718, 'Speed Gibson')",
		"INSERT INTO agents(id, name) VALUES (44107, 'Barney Dunlap')",
	})
	check(err)
	expect(len(results) == 2 && results[1].RowsAffected == 1 && results[1].LastInsertID == 44107, results)
	_, err = conn.WriteOneParameterized(with("INSERT INTO agents VALUES (?, ?, ?)", 7, "James Bond", "1953-04-13 00:00:00"))
	check(err)

	rows, err := conn.QueryOneParameterized(with("SELECT id, name, since FROM agents WHERE id < ?", 100))
	check(err)
	expect(rows.NumRows() == 1, rows.NumRows())
	var id int64
	var name string
	var since gorqlite.NullTime
	for rows.Next() {
		check(rows.Scan(&id, &name, &since))
		expect(id == 7 && name == "James Bond" && since.Valid && since.Time.Year() == 1953, id, name, since)
	}
	_, err = conn.WriteOne("INSERT INTO agents(id) VALUES (7)")
	var statement *gorqlite.StatementError
	expect(errors.As(err, &statement) && statement.Message == "UNIQUE constraint failed: agents.id", err)

	mixed, err := conn.Request([]string{"INSERT INTO agents(id, name) VALUES (8, 'Felix')", "SELECT COUNT(*) FROM agents"})
	check(err)
	expect(mixed[0].Write.RowsAffected == 1 && mixed[1].Query.NumRows() == 1, mixed)
	sequence, err := conn.QueueOne("INSERT INTO agents(id, name) VALUES (9, 'Q')")
	check(err)
	expect(sequence > 0, sequence)
	check(conn.SetConsistencyLevel(gorqlite.ConsistencyLevelStrong))
	_, err = conn.QueryOne("SELECT * FROM agents")
	check(err)

	db, err := sql.Open("rqlite", os.Args[1])
	check(err)
	var count int
	check(db.QueryRow("SELECT count(*) FROM agents WHERE name = ?", "Felix").Scan(&count))
	expect(count == 1, count)

	fmt.Println("half")
	for id := 100; id < 130; id++ {
		_, err = conn.WriteOneParameterized(with("INSERT INTO agents(id, name) VALUES (?, 'late') ON CONFLICT DO NOTHING", id))
		check(err)
	}
	rows, err = conn.QueryOne("SELECT count(*) FROM agents WHERE name = 'late'")
	check(err)
	rows.Next()
	check(rows.Scan(&count))
	expect(count == 30, count)
	fmt.Println("done")
}
