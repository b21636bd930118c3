// Times one workload on HDFS, and prints a line of JSON. The arguments are URI WORKLOAD COUNT. The workloads are
// `small`, `write`, `read` (after `write`), `flush` and `rename-directory`.

import java.io.IOException;
import java.net.URI;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.IntStream;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.*;

public class HdfsLoad {
    static final int MIB = 1 << 20, THREADS = 16, RENAMES = 20;
    static final byte[] DATA = new byte[MIB];
    static final Path ROOT = new Path("/java-load"), LARGE = new Path(ROOT, "write/file");
    static FileSystem fs;
    static long startNanos;

    interface Task {
        void run(int number) throws IOException;
    }

    static void require(boolean condition, String message) {
        if (!condition) {
            throw new AssertionError(message);
        }
    }

    static void runInParallel(int threads, int count, Task task) throws Exception {
        var pool = Executors.newFixedThreadPool(threads);
        var calls = IntStream.range(0, count).<Callable<Void>>mapToObj(number -> () -> {
            task.run(number);
            return null;
        });
        for (var call : pool.invokeAll(calls.toList())) {
            call.get();
        }
        pool.shutdown();
    }

    /** Counts each creation, listing and rename as one operation. */
    static int useSmallFiles(Path directory, int count) throws Exception {
        int directories = Math.min(THREADS, count);
        runInParallel(THREADS, count, number -> {
            try (var output = fs.create(new Path(directory, number % THREADS + "/" + number))) {
                output.write(DATA, number % 1000, 1024);
            }
        });
        runInParallel(THREADS, directories, number -> require(
            fs.listStatus(new Path(directory, "" + number)).length == (count - number + THREADS - 1) / THREADS,
            "a listing has the wrong length"));
        runInParallel(THREADS, count, number -> {
            var file = new Path(directory, number % THREADS + "/" + number);
            require(fs.rename(file, file.suffix(".renamed")), "a rename failed");
        });
        return 2 * count + directories;
    }

    static int write(int count) throws IOException {
        try (var output = fs.create(LARGE)) {
            for (int number = 0; number < count; number++) {
                output.write(DATA);
            }
        }
        return count;
    }

    static int read(int count) throws IOException {
        var buffer = new byte[MIB];
        try (var input = fs.open(LARGE)) {
            for (int number = 0; number < count; number++) {
                input.readFully(buffer);
                require(Arrays.equals(buffer, DATA), "the file has wrong bytes");
            }
        }
        return count;
    }

    static int flush(Path directory, int count) throws IOException {
        try (var output = fs.create(new Path(directory, "file"))) {
            for (int number = 0; number < count; number++) {
                output.write(DATA, number % 1000, 200);
                output.hflush();
            }
        }
        return count;
    }

    static int renameDirectory(Path directory, int count) throws Exception {
        runInParallel(64, count, number -> fs.create(new Path(directory, "0/" + number)).close());
        startNanos = System.nanoTime();
        for (int number = 0; number < RENAMES; number++) {
            var target = new Path(directory, "" + (number + 1));
            require(fs.rename(new Path(directory, "" + number), target), "a rename failed");
        }
        return RENAMES;
    }

    public static void main(String[] arguments) {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "warn");
        try {
            new Random(1).nextBytes(DATA);
            fs = FileSystem.get(URI.create(arguments[0]), new Configuration());
            var workload = arguments[1];
            int count = Integer.parseInt(arguments[2]);
            var directory = new Path(ROOT, workload);
            fs.delete(directory, true);
            fs.mkdirs(directory);
            startNanos = System.nanoTime();
            int operations = switch (workload) {
                case "small" -> useSmallFiles(directory, count);
                case "write" -> write(count);
                case "read" -> read(count);
                case "flush" -> flush(directory, count);
                case "rename-directory" -> renameDirectory(directory, count);
                default -> throw new IllegalArgumentException("unknown workload " + workload);
            };
            System.out.printf(Locale.ROOT, "{\"workload\": \"%s\", \"operations\": %d, \"seconds\": %.4f}%n",
                workload, operations, (System.nanoTime() - startNanos) / 1e9);
        } catch (Throwable failure) {
            failure.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }
}
