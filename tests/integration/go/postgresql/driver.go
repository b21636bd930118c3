// Tests pgx, the Go driver for PostgreSQL. An error ends the program with an exit code other than 0.
// `go run . HOST:PORT` compiles and runs it.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math"
	"os"
	"reflect"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const rowCount = 300

var ctx = context.Background()

// sample has a field for each column of the table `samples`.
type sample struct {
	Flag     bool
	Small    int16
	Large    int64
	Single   float32
	Double   float64
	Decimal  string
	Text     string
	Missing  *string
	Bytes    []byte
	Day      time.Time
	Moment   time.Time
	Duration time.Duration
	ID       string
	Document map[string]any
	Numbers  []int32
}

func main() {
	connection := must(pgx.Connect(ctx, "postgresql://postgres@"+os.Args[1]+"/postgres"))
	types(connection)
	batches(connection)
	transactions(connection)
	cursors(connection)
	check(connection.Ping(ctx))
	check(connection.Close(ctx))
	fmt.Println("done")
}

// types writes and reads a row with a prepared statement and binary values, with an unnamed statement, and with a
// simple query.
func types(connection *pgx.Conn) {
	must(connection.Exec(ctx, `CREATE TABLE samples (a bool, b int2, c int8, d float4, e float8, f numeric, g text,
		h varchar, i bytea, j date, k timestamptz, l interval, m uuid, n jsonb, o int[])`))
	row := sample{
		true, -7, math.MaxInt64, 1.5, 2.5e30, "-12345678901234567890.1230", "Grüße '", nil, []byte{0, 255, 16},
		time.Date(1815, 12, 10, 0, 0, 0, 0, time.UTC), time.Date(2024, 2, 29, 12, 0, 0, 5000, time.UTC),
		90 * time.Minute, "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", map[string]any{"a": "b"}, []int32{1, 2, 3},
	}
	insert := `INSERT INTO samples VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15)
		RETURNING *`
	for _, mode := range []pgx.QueryExecMode{
		pgx.QueryExecModeCacheStatement, pgx.QueryExecModeCacheStatement, pgx.QueryExecModeDescribeExec,
		pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol,
	} {
		rows := must(connection.Query(ctx, insert, mode, row.Flag, row.Small, row.Large, row.Single, row.Double,
			row.Decimal, row.Text, row.Missing, row.Bytes, row.Day, row.Moment, row.Duration, row.ID, `{"a":"b"}`,
			row.Numbers))
		found := must(pgx.CollectOneRow(rows, pgx.RowToStructByPos[sample]))
		found.Moment = found.Moment.UTC()
		equal(row, found)
	}
}

// batches checks that a batch is one transaction, and loads rows with a binary COPY.
func batches(connection *pgx.Conn) {
	must(connection.Exec(ctx, "CREATE TABLE items (id int8 GENERATED ALWAYS AS IDENTITY PRIMARY KEY, number int UNIQUE)"))
	var ids []int64
	send := func(numbers ...int) error {
		batch := &pgx.Batch{}
		for _, number := range numbers {
			batch.Queue("INSERT INTO items (number) VALUES ($1) RETURNING id", number).QueryRow(func(row pgx.Row) error {
				ids = append(ids, 0)
				return row.Scan(&ids[len(ids)-1])
			})
		}
		return connection.SendBatch(ctx, batch).Close()
	}
	check(send(0, 1, 2))
	equal([]int64{1, 2, 3}, ids)
	fails("23505", send(3, 0, 4))
	equal(3, count(connection))
	source := pgx.CopyFromSlice(rowCount-3, func(at int) ([]any, error) { return []any{at + 3}, nil })
	equal(int64(rowCount-3), must(connection.CopyFrom(ctx, pgx.Identifier{"items"}, []string{"number"}, source)))
}

// transactions uses a nested transaction, which the driver turns into a savepoint.
func transactions(connection *pgx.Conn) {
	outer := must(connection.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.Serializable}))
	equal(int64(1), must(outer.Exec(ctx, "DELETE FROM items WHERE number = $1", rowCount-1)).RowsAffected())
	inner := must(outer.Begin(ctx))
	must(inner.Exec(ctx, "DELETE FROM items"))
	_, err := inner.Exec(ctx, "SELECT * FROM missing")
	fails("42P01", err)
	check(inner.Rollback(ctx))
	check(outer.Commit(ctx))
	equal(rowCount-1, count(connection))

	reader := must(connection.BeginTx(ctx, pgx.TxOptions{AccessMode: pgx.ReadOnly}))
	_, err = reader.Exec(ctx, "DELETE FROM items")
	fails("25006", err)
	equal(pgx.ErrTxCommitRollback, reader.Commit(ctx))
}

func cursors(connection *pgx.Conn) {
	transaction := must(connection.Begin(ctx))
	must(transaction.Exec(ctx, "DECLARE numbers CURSOR FOR SELECT number FROM items WHERE number < $1 ORDER BY 1", 5))
	for _, expected := range [][]int32{{0, 1, 2}, {3, 4}, {}} {
		equal(expected, must(pgx.CollectRows(must(transaction.Query(ctx, "FETCH 3 FROM numbers")), pgx.RowTo[int32])))
	}
	check(transaction.Rollback(ctx))
}

func count(connection *pgx.Conn) (rows int) {
	check(connection.QueryRow(ctx, "SELECT count(*) FROM items").Scan(&rows))
	return rows
}

func fails(state string, err error) {
	var failure *pgconn.PgError
	if !errors.As(err, &failure) || failure.Code != state {
		log.Panicf("expected %s, found %v", state, err)
	}
}

func equal(expected, found any) {
	if !reflect.DeepEqual(expected, found) {
		log.Panicf("expected %v, found %v", expected, found)
	}
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
