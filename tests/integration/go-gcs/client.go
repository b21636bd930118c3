// Tests Google's Go client for Cloud Storage. An error ends the program with an exit code other than 0.
// `go run . HOST:PORT` compiles and runs it. The program has its own module, because the client takes long to compile.
package main

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"math/rand"
	"os"
	"reflect"
	"slices"
	"time"

	"cloud.google.com/go/storage"
	"google.golang.org/api/googleapi"
	"google.golang.org/api/iterator"
)

const chunkBytes = 256 << 10

var (
	// The client repeats requests after errors of the server until the context ends.
	ctx, cancel  = context.WithTimeout(context.Background(), time.Minute)
	small, large = data(700), data(2*chunkBytes + 1000)
)

func main() {
	defer cancel()
	address := os.Getenv("HOLDFAST_GCS")
	if len(os.Args) > 1 {
		address = os.Args[1]
	}
	check(os.Setenv("STORAGE_EMULATOR_HOST", address))
	client := must(storage.NewClient(ctx))
	tests := []func(*storage.BucketHandle){buckets, writesAndReads, updates, conditions, listings, copies, versions}
	for number, test := range tests {
		bucket := client.Bucket(fmt.Sprint("go-client-", number))
		check(bucket.Create(ctx, "any", nil))
		test(bucket)
		for _, attrs := range list(bucket, &storage.Query{Versions: true}, 100) {
			check(bucket.Object(attrs.Name).Generation(attrs.Generation).Delete(ctx))
		}
		check(bucket.Delete(ctx))
		equal(true, errors.Is(errorOf(bucket.Attrs(ctx)), storage.ErrBucketNotExist))
	}
	fmt.Println("done")
}

func buckets(bucket *storage.BucketHandle) {
	refused(409, bucket.Create(ctx, "any", nil))
	var update storage.BucketAttrsToUpdate
	update.SetLabel("team", "go")
	unchanged := bucket.If(storage.BucketConditions{MetagenerationMatch: must(bucket.Attrs(ctx)).MetaGeneration})
	must(unchanged.Update(ctx, update))
	refused(412, errorOf(unchanged.Update(ctx, update)))
	equal(map[string]string{"team": "go"}, must(bucket.Attrs(ctx)).Labels)
}

func writesAndReads(bucket *storage.BucketHandle) {
	object := bucket.Object("folder/a b+ü")
	for _, content := range [][]byte{{}, small, large[:chunkBytes], large} {
		written, attrs := must(write(object, content)), must(object.Attrs(ctx))
		hash := md5.Sum(content)
		equal([]any{int64(len(content)), crc32c(content), hash[:], written.Generation},
			[]any{attrs.Size, attrs.CRC32C, attrs.MD5, attrs.Generation})
		equal(content, read(object, 0, -1))
	}
	equal(large[chunkBytes-5:chunkBytes+5], read(object, chunkBytes-5, 10))
	equal(large[chunkBytes:], read(object, chunkBytes, -1))
	equal(large[len(large)-10:], read(object, -10, -1))
	// The client sends HEAD for a range without bytes.
	equal(int64(len(large)), must(object.NewRangeReader(ctx, 0, 0)).Attrs.Size)
	check(object.Delete(ctx))
	missing(errorOf(object.NewReader(ctx)))
	missing(object.Delete(ctx))
}

func updates(bucket *storage.BucketHandle) {
	object := bucket.Object("file")
	written := must(write(object, small))
	first := map[string]string{"a": "1"}
	must(object.Update(ctx, storage.ObjectAttrsToUpdate{ContentType: "text/csv", Metadata: first}))
	must(object.Update(ctx, storage.ObjectAttrsToUpdate{Metadata: map[string]string{"b": "2"}}))
	attrs := must(object.Attrs(ctx))
	equal([]any{"text/csv", map[string]string{"a": "1", "b": "2"}, written.Generation, int64(3)},
		[]any{attrs.ContentType, attrs.Metadata, attrs.Generation, attrs.Metageneration})
	shown := must(object.NewReader(ctx)).Attrs
	equal([]any{"text/csv", written.Generation, int64(3)},
		[]any{shown.ContentType, shown.Generation, shown.Metageneration})
}

func conditions(bucket *storage.BucketHandle) {
	object := bucket.Object("file")
	absent := object.If(storage.Conditions{DoesNotExist: true})
	first := object.If(storage.Conditions{GenerationMatch: must(write(absent, small)).Generation})
	current := must(write(first, large)).Generation
	for _, stale := range []*storage.ObjectHandle{absent, first, object.If(storage.Conditions{MetagenerationMatch: 2})} {
		refused(412, errorOf(write(stale, small)))
		refused(412, errorOf(write(stale, large)))
		refused(412, errorOf(stale.NewReader(ctx)))
		refused(412, stale.Delete(ctx))
	}
	refused(304, errorOf(object.If(storage.Conditions{GenerationNotMatch: current}).Attrs(ctx)))
	check(object.If(storage.Conditions{GenerationMatch: current}).Delete(ctx))
}

func listings(bucket *storage.BucketHandle) {
	stored := []string{"a", "a/1", "a/2", "b", "c/1", "d"}
	for _, name := range stored {
		must(write(bucket.Object(name), small))
	}
	equal(stored, names(bucket, storage.Query{}))
	equal([]string{"a", "a/", "b", "c/", "d"}, names(bucket, storage.Query{Delimiter: "/"}))
	equal(stored[1:3], names(bucket, storage.Query{Prefix: "a/"}))
	equal(stored[2:5], names(bucket, storage.Query{StartOffset: "a/2", EndOffset: "d"}))
}

func copies(bucket *storage.BucketHandle) {
	first, second, copied := bucket.Object("first"), bucket.Object("second"), bucket.Object("copied")
	must(write(first, small))
	must(write(second, large))
	must(copied.CopierFrom(second).Run(ctx))
	whole := slices.Concat(small, large, small)
	equal(crc32c(whole), must(bucket.Object("composed").ComposerFrom(first, copied, first).Run(ctx)).CRC32C)
	must(bucket.Object("composed").Move(ctx, storage.MoveObjectDestination{Object: "folder/moved"}))
	equal(whole, read(bucket.Object("folder/moved"), 0, -1))
	equal([]string{"copied", "first", "folder/moved", "second"}, names(bucket, storage.Query{}))
}

func versions(bucket *storage.BucketHandle) {
	must(bucket.Update(ctx, storage.BucketAttrsToUpdate{VersioningEnabled: true}))
	object := bucket.Object("file")
	old := object.Generation(must(write(object, small)).Generation)
	must(write(object, large))
	check(object.Delete(ctx))
	missing(errorOf(object.Attrs(ctx)))
	equal(small, read(old, 0, -1))
	equal([]string{"file", "file"}, names(bucket, storage.Query{Versions: true}))
	check(old.Delete(ctx))
	equal([]string{"file"}, names(bucket, storage.Query{Versions: true}))
}

func data(size int) []byte {
	content := make([]byte, size)
	must(rand.New(rand.NewSource(int64(size))).Read(content))
	return content
}

func crc32c(content []byte) uint32 {
	return crc32.Checksum(content, crc32.MakeTable(crc32.Castagnoli))
}

// write stores an object. The client uses a resumable upload if the content fills a chunk.
func write(object *storage.ObjectHandle, content []byte) (*storage.ObjectAttrs, error) {
	writer := object.NewWriter(ctx)
	writer.ChunkSize = chunkBytes
	err := errors.Join(errorOf(writer.Write(content)), writer.Close())
	return writer.Attrs(), err
}

func read(object *storage.ObjectHandle, offset, length int64) []byte {
	reader := must(object.NewRangeReader(ctx, offset, length))
	defer reader.Close()
	return must(io.ReadAll(reader))
}

func list(bucket *storage.BucketHandle, query *storage.Query, pageSize int) (all []*storage.ObjectAttrs) {
	objects := bucket.Objects(ctx, query)
	objects.PageInfo().MaxSize = pageSize
	for {
		attrs, err := objects.Next()
		if err == iterator.Done {
			return all
		}
		all = append(all, must(attrs, err))
	}
}

// names returns the sorted names of objects and prefixes, which it reads in pages of two.
func names(bucket *storage.BucketHandle, query storage.Query) (all []string) {
	for _, attrs := range list(bucket, &query, 2) {
		all = append(all, attrs.Name+attrs.Prefix)
	}
	slices.Sort(all)
	return all
}

func refused(status int, err error) {
	var refusal *googleapi.Error
	if !errors.As(err, &refusal) || refusal.Code != status {
		log.Panicf("expected %d, found %v", status, err)
	}
}

func missing(err error) {
	if !errors.Is(err, storage.ErrObjectNotExist) {
		log.Panicf("expected a missing object, found %v", err)
	}
}

func equal(expected, found any) {
	if !reflect.DeepEqual(expected, found) {
		log.Panicf("expected %.300s, found %.300s", fmt.Sprint(expected), fmt.Sprint(found))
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

func errorOf[T any](_ T, err error) error {
	return err
}
