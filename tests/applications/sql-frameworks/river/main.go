// Uses River with the database in the variables `PG*`. The argument is `up`, `down`, `work`, `enqueue COUNT` or `append`.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

type record struct {
	Number   int
	Failures int
}

func (record) Kind() string { return "record" }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func work(ctx context.Context, pool *pgxpool.Pool) {
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(ctx context.Context, job *river.Job[record]) error {
		if job.Attempt <= job.Args.Failures {
			return errors.New("not yet")
		}
		_, err := pool.Exec(ctx, "INSERT INTO runs VALUES ($1)", job.Args.Number)
		return err
	}))
	// Only the elected leader inserts periodic jobs.
	periodic := river.NewPeriodicJob(river.PeriodicInterval(time.Hour), func() (river.JobArgs, *river.InsertOpts) {
		return record{Number: 22}, nil
	}, &river.PeriodicJobOpts{RunOnStart: true})
	client := must(river.NewClient(riverpgxv5.New(pool), &river.Config{
		Logger:       slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{Level: slog.LevelWarn})),
		PeriodicJobs: []*river.PeriodicJob{periodic},
		Queues:       map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 4}},
		Workers:      workers,
	}))
	completed, unsubscribe := client.Subscribe(river.EventKindJobCompleted)
	defer unsubscribe()
	check(client.Start(ctx))

	var jobs []river.InsertManyParams
	for number := range 20 {
		jobs = append(jobs, river.InsertManyParams{Args: record{Number: number}})
	}
	must(client.InsertMany(ctx, jobs[:10]))
	must(client.InsertManyFast(ctx, jobs[10:]))
	for range 2 {
		must(client.Insert(ctx, record{Number: 20}, &river.InsertOpts{UniqueOpts: river.UniqueOpts{ByArgs: true}}))
	}
	must(client.Insert(ctx, record{Number: 21, Failures: 1}, nil))
	tomorrow := &river.InsertOpts{ScheduledAt: time.Now().Add(24 * time.Hour)}
	must(client.JobCancel(ctx, must(client.Insert(ctx, record{Number: -1}, tomorrow)).Job.ID))
	transaction := must(pool.Begin(ctx))
	must(client.InsertTx(ctx, transaction, record{Number: -2}, nil))
	check(transaction.Rollback(ctx))

	for range 23 {
		select {
		case <-completed:
		case <-ctx.Done():
			log.Fatal("some jobs do not complete")
		}
	}
	fmt.Println(len(must(client.JobList(ctx, river.NewJobListParams())).Jobs), "jobs")
	check(client.Stop(ctx))
}

func enqueue(ctx context.Context, pool *pgxpool.Pool, count int) {
	var jobs []river.InsertManyParams
	for number := range count {
		jobs = append(jobs, river.InsertManyParams{Args: record{Number: number}})
	}
	must(must(river.NewClient(riverpgxv5.New(pool), &river.Config{})).InsertMany(ctx, jobs))
}

// Appends the number of each job to the file in RUNS_FILE, until the process gets SIGTERM.
func appendNumbers(ctx context.Context, pool *pgxpool.Pool) {
	stopped, release := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer release()
	runs := must(os.OpenFile(os.Getenv("RUNS_FILE"), os.O_APPEND|os.O_WRONLY, 0))
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(_ context.Context, job *river.Job[record]) error {
		time.Sleep(50 * time.Millisecond)
		_, err := fmt.Fprintln(runs, job.Args.Number)
		return err
	}))
	client := must(river.NewClient(riverpgxv5.New(pool), &river.Config{
		Queues:  map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 3}},
		Workers: workers,
	}))
	check(client.Start(ctx))
	<-stopped.Done()
	check(client.Stop(ctx))
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	pool := must(pgxpool.New(ctx, ""))
	migrator := must(rivermigrate.New(riverpgxv5.New(pool), nil))
	switch os.Args[1] {
	case "up":
		must(migrator.Migrate(ctx, rivermigrate.DirectionUp, nil))
	case "down":
		must(migrator.Migrate(ctx, rivermigrate.DirectionDown, &rivermigrate.MigrateOpts{TargetVersion: -1}))
	case "enqueue":
		enqueue(ctx, pool, must(strconv.Atoi(os.Args[2])))
	case "append":
		appendNumbers(ctx, pool)
	default:
		work(ctx, pool)
	}
}
