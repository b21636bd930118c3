// This program checks Google's Go client of Spanner against the server at SPANNER_EMULATOR_HOST.
// Its arguments are the name of a new instance and the file with the schema. README.md describes its input and output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"cloud.google.com/go/spanner"
	database "cloud.google.com/go/spanner/admin/database/apiv1"
	"cloud.google.com/go/spanner/admin/database/apiv1/databasepb"
	instance "cloud.google.com/go/spanner/admin/instance/apiv1"
	"cloud.google.com/go/spanner/admin/instance/apiv1/instancepb"
	"google.golang.org/grpc/codes"
)

const threads, counters, commitsPerPhase = 4, 2, 40

var (
	ctx    = context.Background()
	client *spanner.Client
	failed bool
)

type mutations = []*spanner.Mutation
type params = map[string]any

func main() {
	client = must(spanner.NewClient(ctx, createDatabase(os.Args[1], os.Args[2])))
	step("mutations", mutate)
	step("reads", reads)
	step("queries", queries)
	step("sequence", sequence)
	step("read-only and stale transactions", snapshots)
	step("batch DML", batchDML)
	step("partitioned query", partitionedQuery)
	step("partitioned DML", partitionedDML)
	step("counters", addConcurrently)
	client.Close()
	if failed {
		os.Exit(1)
	}
}

// step runs a check and prints its result. The later checks run even if it fails.
func step(name string, run func()) {
	defer func() {
		if why := recover(); why != nil {
			failed = true
			fmt.Printf("FAILED %s: %v\n", name, why)
		}
	}()
	run()
	fmt.Println("ok", name)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// expect compares the printed forms of two values.
func expect(got, wanted any) {
	if fmt.Sprint(got) != fmt.Sprint(wanted) {
		panic(fmt.Sprintf("got %v, wanted %v", got, wanted))
	}
}

// column decodes the first column of each row.
func column[T any](rows *spanner.RowIterator) (result []T) {
	check(rows.Do(func(row *spanner.Row) error {
		result = append(result, *new(T))
		return row.Column(0, &result[len(result)-1])
	}))
	return result
}

func query(text string, values params) *spanner.RowIterator {
	return client.Single().Query(ctx, spanner.Statement{SQL: text, Params: values})
}

func createDatabase(name, schemaFile string) string {
	instances := must(instance.NewInstanceAdminClient(ctx))
	defer instances.Close()
	parent := must(must(instances.CreateInstance(ctx, &instancepb.CreateInstanceRequest{
		Parent:     "projects/test",
		InstanceId: name,
		Instance:   &instancepb.Instance{Config: "projects/test/instanceConfigs/emulator-config", DisplayName: name, NodeCount: 1},
	})).Wait(ctx))
	databases := must(database.NewDatabaseAdminClient(ctx))
	defer databases.Close()
	schema := strings.TrimSuffix(string(must(os.ReadFile(schemaFile))), ";\n")
	return must(must(databases.CreateDatabase(ctx, &databasepb.CreateDatabaseRequest{
		Parent:          parent.Name,
		CreateStatement: "CREATE DATABASE music",
		ExtraStatements: strings.Split(schema, ";\n"),
	})).Wait(ctx)).Name
}

func mutate() {
	singer := func(id int, name string, tags ...string) *spanner.Mutation {
		return spanner.Insert("Singers", []string{"Id", "Name", "Tags", "Changed"}, []any{id, name, tags, spanner.CommitTimestamp})
	}
	album := []string{"Id", "AlbumId", "Title", "Sales"}
	committed := must(client.Apply(ctx, mutations{
		singer(1, "Ann", "jazz", "soul"), singer(2, "Bob"), singer(3, "Cy"),
		spanner.Insert("Albums", album, []any{1, 1, "Blue", 1}),
		spanner.InsertOrUpdate("Albums", album, []any{1, 2, "Green", 20}),
		spanner.Replace("Albums", album, []any{2, 1, "Red", 30}),
		spanner.Insert("Albums", album, []any{3, 1, "White", 40}),
	}))
	must(client.Apply(ctx, mutations{
		spanner.Update("Albums", album, []any{1, 1, "Blue", 10}),
		spanner.Delete("Singers", spanner.Key{3}),
	}, spanner.ApplyAtLeastOnce()))
	expect(column[time.Time](query("SELECT DISTINCT Changed FROM Singers", nil)), []time.Time{committed.UTC()})
	expect(column[int64](query("SELECT Sales FROM Albums ORDER BY Id, AlbumId", nil)), "[10 20 30]")
	_, err := client.Apply(ctx, mutations{singer(1, "Again")})
	expect(spanner.ErrCode(err), codes.AlreadyExists)
	_, err = client.Apply(ctx, mutations{spanner.Insert("Albums", album, []any{9, 1, "No parent", 0})})
	expect(spanner.ErrCode(err), codes.NotFound)
}

func reads() {
	var tags []string
	check(must(client.Single().ReadRow(ctx, "Singers", spanner.Key{1}, []string{"Tags"})).Columns(&tags))
	expect(tags, "[jazz soul]")
	expect(column[string](client.Single().Read(ctx, "Albums", spanner.Key{1}.AsPrefix(), []string{"Title"})), "[Blue Green]")
	byTitle := func(keys spanner.KeySet) []int64 {
		return column[int64](client.Single().ReadUsingIndex(ctx, "Albums", "AlbumsByTitle", keys, []string{"Sales"}))
	}
	expect(byTitle(spanner.AllKeys()), "[30 20 10]")
	expect(byTitle(spanner.Key{"Green"}), "[20]")
}

func queries() {
	type album struct {
		Title string
		Sales int64
	}
	expect(column[int64](query("SELECT Sales FROM Totals WHERE Name = @name", params{"name": "Ann"})), "[30]")
	expect(column[string](query("SELECT Name FROM Singers WHERE Id IN UNNEST(@ids)", params{"ids": []int64{2, 7}})), "[Bob]")
	expect(column[int64](query("SELECT Sales FROM Albums@{FORCE_INDEX=AlbumsByTitle} WHERE Title = @album.Title",
		params{"album": album{"Red", 0}})), "[30]")
	expect(column[string](query("SELECT Title FROM Albums WHERE STRUCT<Title STRING, Sales INT64>(Title, Sales) IN UNNEST(@albums)",
		params{"albums": []album{{"Blue", 10}, {"Red", 0}}})), "[Blue]")
	nested := column[[]*album](query(
		"SELECT ARRAY(SELECT AS STRUCT Title, Sales FROM Albums a WHERE a.Id = s.Id ORDER BY Title) FROM Singers s WHERE Id = 1", nil))[0]
	expect(fmt.Sprint(len(nested), *nested[0], *nested[1]), "2 {Blue 10} {Green 20}")
}

func sequence() {
	var ids []int64
	must(client.ReadWriteTransaction(ctx, func(ctx context.Context, tx *spanner.ReadWriteTransaction) error {
		ids = nil
		insert := spanner.NewStatement("INSERT INTO Tickets (Singer) VALUES (1), (2) THEN RETURN TicketId")
		return tx.Query(ctx, insert).Do(func(row *spanner.Row) error {
			ids = append(ids, 0)
			return row.Columns(&ids[len(ids)-1])
		})
	}))
	expect(len(ids) == 2 && ids[0] != ids[1] && min(ids[0], ids[1]) > 1<<32, true)
}

func snapshots() {
	rename := func(name string) time.Time {
		return must(client.Apply(ctx, mutations{spanner.Update("Singers", []string{"Id", "Name"}, []any{2, name})}))
	}
	name := func(tx *spanner.ReadOnlyTransaction) string {
		return column[string](tx.Query(ctx, spanner.NewStatement("SELECT Name FROM Singers WHERE Id = 2")))[0]
	}
	first := rename("Before")
	snapshot := client.ReadOnlyTransaction()
	defer snapshot.Close()
	expect(name(snapshot), "Before")
	second := rename("After")
	expect(name(snapshot), "Before")
	expect(name(client.Single().WithTimestampBound(spanner.ReadTimestamp(first))), "Before")
	expect(name(client.Single().WithTimestampBound(spanner.MinReadTimestamp(second))), "After")
	time.Sleep(time.Second)
	expect(name(client.Single().WithTimestampBound(spanner.ExactStaleness(100*time.Millisecond))), "After")
}

func batchDML() {
	var counts []int64
	must(client.ReadWriteTransaction(ctx, func(ctx context.Context, tx *spanner.ReadWriteTransaction) (err error) {
		counts, err = tx.BatchUpdate(ctx, []spanner.Statement{
			{SQL: "INSERT INTO Albums (Id, AlbumId, Title, Sales) VALUES (2, 2, @title, 0)", Params: params{"title": "Gold"}},
			{SQL: "UPDATE Albums SET Sales = Sales + 1 WHERE Id = 2"},
			{SQL: "DELETE FROM Albums WHERE Title = 'Gold' AND Sales = 1"},
		})
		return err
	}))
	expect(counts, "[1 2 1]")
}

func partitionedQuery() {
	tx := must(client.BatchReadOnlyTransaction(ctx, spanner.StrongRead()))
	defer tx.Cleanup(ctx)
	var rows, sum int64
	for _, partition := range must(tx.PartitionQuery(ctx, spanner.NewStatement("SELECT Sales FROM Albums"), spanner.PartitionOptions{})) {
		for _, sales := range column[int64](tx.Execute(ctx, partition)) {
			rows, sum = rows+1, sum+sales
		}
	}
	expect([]int64{rows, sum}, "[3 61]")
}

func partitionedDML() {
	expect(must(client.PartitionedUpdate(ctx, spanner.NewStatement("UPDATE Albums SET Sales = 0 WHERE Sales > 15"))), 2)
	expect(column[int64](query("SELECT SUM(Sales) FROM Albums", nil)), "[10]")
}

// addOne adds 1 to every counter. The first one is changed by DML, and the others by mutations.
func addOne(ctx context.Context, tx *spanner.ReadWriteTransaction) error {
	for id := range counters {
		var total int64
		row, err := tx.ReadRow(ctx, "Counters", spanner.Key{id}, []string{"Total"})
		if err != nil {
			return err
		}
		check(row.Columns(&total))
		if id == 0 {
			_, err = tx.Update(ctx, spanner.Statement{SQL: "UPDATE Counters SET Total = @total WHERE Id = 0", Params: params{"total": total + 1}})
		} else {
			err = tx.BufferWrite(mutations{spanner.Update("Counters", []string{"Id", "Total"}, []any{id, total + 1})})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func addConcurrently() {
	for id := range counters {
		must(client.Apply(ctx, mutations{spanner.Insert("Counters", []string{"Id", "Total"}, []any{id, 0})}))
	}
	var attempts, commits, unknown, errors atomic.Int64
	var stopping atomic.Bool
	var group sync.WaitGroup
	for range threads {
		group.Go(func() {
			for !stopping.Load() {
				isCommitting := false
				_, err := client.ReadWriteTransaction(ctx, func(ctx context.Context, tx *spanner.ReadWriteTransaction) error {
					attempts.Add(1)
					err := addOne(ctx, tx)
					isCommitting = err == nil
					return err
				})
				if err == nil {
					commits.Add(1)
				} else if isCommitting {
					unknown.Add(1)
					fmt.Println("unknown outcome:", err)
				} else {
					errors.Add(1)
					fmt.Println("error before the commit:", err)
				}
				time.Sleep(20 * time.Millisecond)
			}
		})
	}
	for input := bufio.NewScanner(os.Stdin); ; {
		for wanted := commits.Load() + commitsPerPhase; commits.Load() < wanted; {
			time.Sleep(20 * time.Millisecond)
		}
		fmt.Println("advanced")
		if !input.Scan() {
			break
		}
	}
	stopping.Store(true)
	group.Wait()
	totals := column[int64](query("SELECT Total FROM Counters", nil))
	fmt.Printf("counters %v after %d commits, %d unknown, %d attempts\n", totals, commits.Load(), unknown.Load(), attempts.Load())
	expect(totals[1], totals[0])
	expect(commits.Load() <= totals[0] && totals[0] <= commits.Load()+unknown.Load(), true)
	expect(errors.Load(), 0)
}
