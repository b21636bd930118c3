// Uses Hadoop's own client and its shell against HDFS. The arguments are ADDRESSES CASE..., where ADDRESSES is
// HOST:PORT[,HOST:PORT...]. The cases are `files`, `refusals`, `writer`, `web=HOST:PORT`,
// `allowed=PATH` and `denied=PATH`.
// A real HDFS with three DataNodes passes `files` and `writer` too.

import java.io.*;
import java.nio.file.Files;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.*;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Options.Rename;
import org.apache.hadoop.fs.permission.*;
import org.apache.hadoop.hdfs.DistributedFileSystem;
import org.apache.hadoop.hdfs.protocol.AlreadyBeingCreatedException;
import org.apache.hadoop.ipc.RemoteException;
import org.apache.hadoop.security.AccessControlException;
import org.apache.hadoop.security.token.SecretManager.InvalidToken;
import org.apache.hadoop.util.ToolRunner;

public class HdfsClient {
    static final int BLOCK = 1 << 20;
    static final byte[] DATA = new byte[BLOCK * 7 / 2];
    static Configuration settings;
    static DistributedFileSystem fs;

    interface Action {
        void run() throws Exception;
    }

    static void expect(Object got, Object wanted) {
        if (!Objects.equals(got, wanted)) {
            throw new AssertionError("got " + got + ", wanted " + wanted);
        }
    }

    static void expectBytes(byte[] got, byte[] wanted) {
        int offset = Arrays.mismatch(got, wanted);
        if (offset >= 0) {
            throw new AssertionError("got " + got.length + " bytes of " + wanted.length + ", unequal at " + offset);
        }
    }

    static void expectMatch(String got, String pattern) {
        if (!got.matches("(?s)" + pattern)) {
            throw new AssertionError("got \"" + got + "\", wanted a match of " + pattern);
        }
    }

    /** Checks that a file has the first `length` bytes of `DATA`. */
    static void expectData(Path file, int length) throws IOException {
        expectBytes(read(file), Arrays.copyOf(DATA, length));
    }

    static Exception failureOf(Action action) {
        try {
            action.run();
        } catch (Exception failure) {
            return failure;
        }
        throw new AssertionError("the call succeeded, but must fail");
    }

    static String classOf(Throwable failure) {
        return failure instanceof RemoteException remote ? remote.getClassName() : failure.getClass().getName();
    }

    static void expectFailure(Class<?> wanted, Action action) {
        var failure = failureOf(action);
        if (!classOf(failure).equals(wanted.getName())) {
            throw new AssertionError("got " + classOf(failure) + ", wanted " + wanted.getName(), failure);
        }
    }

    static Path path(String name) {
        return new Path("/java-files", name);
    }

    /** Connects another client, which has its own leases. Each pair of `overrides` is a setting and its value. */
    static DistributedFileSystem connect(String... overrides) throws IOException {
        var changed = new Configuration(settings);
        for (int index = 0; index < overrides.length; index += 2) {
            changed.set(overrides[index], overrides[index + 1]);
        }
        return (DistributedFileSystem) FileSystem.newInstance(changed);
    }

    static void finish(OutputStream output, int start, int end) throws IOException {
        try (output) {
            output.write(DATA, start, end - start);
        }
    }

    static Path write(Path file, int length) throws IOException {
        finish(fs.create(file), 0, length);
        return file;
    }

    /** Creates a file, flushes 700 bytes, and leaves the file open. */
    static FSDataOutputStream begin(Path file) throws IOException {
        var output = fs.create(file);
        output.write(DATA, 0, 700);
        output.hflush();
        return output;
    }

    static byte[] read(Path file) throws IOException {
        try (var input = fs.open(file)) {
            return input.readAllBytes();
        }
    }

    static List<String> list(Path directory) throws IOException {
        return Stream.of(fs.listStatus(directory)).map(status -> status.getPath().getName()).toList();
    }

    /** Describes each block as OFFSET+LENGTH. */
    static List<String> describe(BlockLocation[] blocks) throws IOException {
        for (var block : blocks) {
            expect(block.getHosts().length > 0, true);
        }
        return Stream.of(blocks).map(block -> block.getOffset() + "+" + block.getLength()).toList();
    }

    static void awaitClosed(Path file) throws Exception {
        for (int attempt = 0; !fs.isFileClosed(file); attempt++) {
            if (attempt == 1000) {
                throw new AssertionError(file + " stays open");
            }
            Thread.sleep(20);
        }
    }

    static void checkReads() throws Exception {
        for (int length : new int[] {0, 1, 511, 513, 16 * 1024 + 1, 100_000, DATA.length}) {
            var file = write(path("sizes/" + length), length);
            expect(fs.getFileStatus(file).getLen(), (long) length);
            expect(fs.getFileStatus(file).getBlockSize(), (long) BLOCK);
            expectData(file, length);
        }
        try (var input = fs.open(path("sizes/" + DATA.length))) {
            for (int offset : new int[] {2 * BLOCK - 1, 0, BLOCK - 700, 3 * BLOCK, 513, DATA.length - 2000}) {
                var wanted = Arrays.copyOfRange(DATA, offset, offset + 2000);
                input.seek(offset);
                expectBytes(input.readNBytes(2000), wanted);
                var got = new byte[2000];
                input.readFully(offset, got);
                expectBytes(got, wanted);
            }
            expect(input.read(), -1);
            var got = new byte[2 * BLOCK];
            input.readFully(77, got);
            expectBytes(got, Arrays.copyOfRange(DATA, 77, 77 + got.length));
            expectFailure(EOFException.class, () -> input.seek(DATA.length + 1));
        }
        var large = path("sizes/" + DATA.length);
        var blocks = List.of("0+1048576", "1048576+1048576", "2097152+1048576", "3145728+524288");
        expect(describe(fs.getFileBlockLocations(large, 0, DATA.length)), blocks);
        expect(describe(fs.getFileBlockLocations(large, 2 * BLOCK - 1, 2)), blocks.subList(1, 3));
        var located = new HashMap<Long, List<String>>();
        for (var files = fs.listLocatedStatus(path("sizes")); files.hasNext();) {
            var status = files.next();
            located.put(status.getLen(), describe(status.getBlockLocations()));
        }
        expect(located.size(), 7);
        expect(located.get(0L), List.of());
        expect(located.get(513L), List.of("0+513"));
        expect(located.get((long) DATA.length), blocks);
    }

    /** Compares the checksums of the files of `checkReads` with those that HDFS 3.5.0 has given. */
    static void checkChecksums() throws Exception {
        try (var composite = connect("dfs.checksum.combine.mode", "COMPOSITE_CRC")) {
            var got = new ArrayList<String>();
            for (int length : new int[] {0, 513, 100_000, DATA.length}) {
                got.add(fs.getFileChecksum(path("sizes/" + length)).toString());
                got.add(composite.getFileChecksum(path("sizes/" + length)).toString());
            }
            expect(got, List.of(
                // For an empty file, the client gives this constant in both modes.
                "MD5-of-0MD5-of-0CRC32:70bc8f4b72a86921468bf8e8441dce51",
                "MD5-of-0MD5-of-0CRC32:70bc8f4b72a86921468bf8e8441dce51",
                "MD5-of-0MD5-of-512CRC32C:65455c00f54db8d9b2696824907e824c", "COMPOSITE-CRC32C:0x18663d7b",
                "MD5-of-0MD5-of-512CRC32C:db3b20964463bd0005aaf84457bb6625", "COMPOSITE-CRC32C:0x4136ebb9",
                "MD5-of-2048MD5-of-512CRC32C:b775f2ceeff925be4801e2bae9c1b1b7", "COMPOSITE-CRC32C:0xac52e5fb"));
        }
        try (var crc32 = connect("dfs.checksum.type", "CRC32")) {
            finish(crc32.create(path("crc32")), 0, BLOCK + 700);
            finish(crc32.append(path("crc32")), BLOCK + 700, BLOCK + 900);
            expectData(path("crc32"), BLOCK + 900);
        }
    }

    static void checkListings() throws Exception {
        for (var name : List.of("a0", "a.txt", "a/inner", "a-b", "B", "b \u00e4")) {
            write(path("order/" + name), 0);
        }
        expect(list(path("order")), List.of("B", "a", "a-b", "a.txt", "a0", "b \u00e4"));
        expect(list(path("order/a0")), List.of("a0"));
        expect(list(new Path("/")).contains("java-files"), true);
        var names = IntStream.range(0, 1050).mapToObj(Integer::toString).sorted().toList();
        var tasks = names.stream().<Callable<Boolean>>map(name -> () -> fs.mkdirs(path("many/" + name))).toList();
        for (var made : Executors.newFixedThreadPool(16).invokeAll(tasks)) {
            expect(made.get(), true);
        }
        expect(list(path("many")), names);
    }

    static void checkRenamesAndDeletes() throws Exception {
        expect(fs.rename(write(path("from/first"), 513), path("from/file")), true);
        expect(fs.rename(path("from"), path("to")), true);
        expect(fs.exists(path("from")), false);
        fs.mkdirs(path("into"));
        expect(fs.rename(path("to"), path("into")), true);
        expect(fs.rename(path("into/to/file"), path("into")), true);
        expect(list(path("into")), List.of("file", "to"));
        expectData(path("into/file"), 513);
        FileContext.getFileContext(settings).rename(write(path("into/new"), 7), path("into/file"), Rename.OVERWRITE);
        expectData(path("into/file"), 7);
        expect(fs.delete(path("into/file"), false), true);
        expect(fs.delete(path("into/file"), false), false);
        expect(fs.delete(path("into"), true), true);
        expect(fs.exists(path("into/to")), false);

        write(path("/java-files-first/inner/file"), 100);
        expect(fs.rename(path("/java-files-first"), path("/java-files-second")), true);
        expect(fs.exists(path("/java-files-first")), false);
        expectData(path("/java-files-second/inner/file"), 100);
        expect(fs.delete(path("/java-files-second"), true), true);
        expect(fs.exists(path("/java-files-second")), false);

        var output = begin(path("open/file"));
        expect(fs.rename(path("open"), path("moved")), true);
        finish(output, 700, BLOCK + 700);
        expectData(path("moved/file"), BLOCK + 700);
    }

    static void checkAppends() throws Exception {
        var file = write(path("appended"), 100);
        finish(fs.append(file), 100, 300);
        expectData(file, 300);
        finish(fs.append(file), 300, BLOCK + 300);
        var flags = EnumSet.of(CreateFlag.APPEND, CreateFlag.NEW_BLOCK);
        finish(fs.append(file, flags, 4096, null), BLOCK + 300, BLOCK + 999);
        expectData(file, BLOCK + 999);
        for (int length : new int[] {BLOCK, 70_001, 0}) {
            if (!fs.truncate(file, length)) {
                awaitClosed(file);
            }
            expectData(file, length);
            // These bytes differ from the removed ones, so that a removed byte which returns is noticed.
            finish(fs.append(file), 5, 905);
            var wanted = Arrays.copyOf(DATA, length + 900);
            System.arraycopy(DATA, 5, wanted, length, 900);
            expectBytes(read(file), wanted);
        }
        var target = write(path("parts/target"), 700);
        finish(fs.create(path("parts/1")), 700, BLOCK + 1000);
        finish(fs.create(path("parts/2")), BLOCK + 1000, BLOCK + 1001);
        fs.concat(target, new Path[] {path("parts/1"), path("parts/2")});
        expect(list(path("parts")), List.of("target"));
        expectData(target, BLOCK + 1001);
        finish(fs.append(target), BLOCK + 1001, BLOCK + 2000);
        expectData(target, BLOCK + 2000);
    }

    static void checkFlushes() throws Exception {
        var file = path("flushed");
        int end = 800;
        try (var output = begin(file)) {
            expectData(file, 700);
            output.write(DATA, 700, 100);
            output.hsync();
            expectData(file, end);
            for (int number = 0; number < 1500; number++) {
                int length = 650 + number % 120;
                output.write(DATA, end, length);
                output.hflush();
                end += length;
            }
            expectData(file, end);
            expect(fs.isFileClosed(file), false);
        }
        expect(fs.isFileClosed(file), true);
        expectData(file, end);
    }

    static void checkLeases() throws Exception {
        var file = path("leased");
        var former = begin(file);
        try (var other = connect()) {
            expectFailure(AlreadyBeingCreatedException.class, () -> other.append(file));
            expectFailure(AlreadyBeingCreatedException.class, () -> other.create(file, false));
            if (!other.recoverLease(file)) {
                awaitClosed(file);
            }
            failureOf(() -> {
                former.write(DATA, 0, 100);
                former.hflush();
            });
            org.apache.hadoop.io.IOUtils.closeStream(former);
            expectData(file, 700);
            finish(other.append(file), 700, 900);
            expectData(file, 900);
        }
        var orphan = begin(path("deleted/file"));
        expect(fs.delete(path("deleted"), true), true);
        failureOf(orphan::close);
        expect(fs.exists(path("deleted")), false);
    }

    static void checkAttributes() throws Exception {
        write(path("summary/first"), 100);
        var file = write(path("summary/inner/second"), 513);
        var summary = fs.getContentSummary(path("summary"));
        expect(summary.getDirectoryCount() + " " + summary.getFileCount() + " " + summary.getLength(), "2 2 613");
        expect(fs.getFileStatus(file).getPermission().toString(), "rw-r--r--");
        for (var changed : List.of(file, file.getParent())) {
            fs.setPermission(changed, new FsPermission("750"));
            fs.setOwner(changed, "alice", "staff");
            fs.setOwner(changed, null, "guests");
            fs.setTimes(changed, 1_000_123, 2_000_456);
            fs.setTimes(changed, -1, -1);
            var status = fs.getFileStatus(changed);
            expect(status.getPermission() + " " + status.getOwner() + " " + status.getGroup(),
                "rwxr-x--- alice guests");
            expect(status.getModificationTime(), 1_000_123L);
        }
        expect(fs.getFileStatus(file).getAccessTime(), 2_000_456L);
        var space = fs.getStatus();
        expect(0 < space.getRemaining() && space.getRemaining() <= space.getCapacity(), true);
    }

    static void checkErrors() throws Exception {
        Path directory = path("errors/full"), empty = path("errors/empty"), missing = path("errors/missing");
        Path file = write(path("errors/full/file"), 1), other = write(path("errors/other"), 2);
        Path inside = new Path(directory, "inside"), belowFile = new Path(file, "below");
        fs.mkdirs(empty);
        expect(fs.rename(directory, inside), false);
        expect(fs.rename(other, file), false);
        expect(fs.rename(missing, inside), false);
        expect(fs.rename(other, new Path(missing, "below")), false);
        expectFailure(IOException.class, () -> fs.rename(directory, inside, Rename.NONE));
        expectFailure(FileAlreadyExistsException.class, () -> fs.rename(other, file, Rename.NONE));
        expectFailure(IOException.class, () -> fs.rename(empty, file, Rename.OVERWRITE));
        expectFailure(IOException.class, () -> fs.rename(empty, directory, Rename.OVERWRITE));
        expectFailure(FileNotFoundException.class, () -> fs.rename(missing, inside, Rename.NONE));
        expectFailure(ParentNotDirectoryException.class, () -> fs.rename(other, belowFile, Rename.NONE));
        expectFailure(PathIsNotEmptyDirectoryException.class, () -> fs.delete(directory, false));
        expectFailure(ParentNotDirectoryException.class, () -> fs.mkdirs(belowFile));
        expectFailure(ParentNotDirectoryException.class, () -> fs.create(belowFile));
        expectFailure(FileAlreadyExistsException.class, () -> fs.mkdirs(file));
        expectFailure(FileAlreadyExistsException.class, () -> fs.create(file, false));
        expectFailure(FileAlreadyExistsException.class, () -> fs.create(empty, true));
        expectFailure(FileNotFoundException.class, () -> fs.open(missing));
        expectFailure(FileNotFoundException.class, () -> fs.open(directory));
        expectFailure(FileNotFoundException.class, () -> fs.append(missing));
        expectFailure(FileNotFoundException.class, () -> fs.listStatus(missing));
        expectData(file, 1);
        expectData(other, 2);
    }

    /** Runs `hadoop fs`, checks its exit status, and returns its output. A leading `@` stands for a test directory. */
    static byte[] runShell(int status, String command, String... more) throws Exception {
        var words = Stream.concat(Stream.of(command.split(" ")), Stream.of(more));
        var arguments = words.map(word -> word.replaceFirst("^@", "/java-files/shell")).toArray(String[]::new);
        var original = System.out;
        var output = new ByteArrayOutputStream();
        System.setOut(new PrintStream(output, true));
        try {
            expect(command + " exits with " + ToolRunner.run(settings, new FsShell(), arguments),
                command + " exits with " + status);
        } finally {
            System.setOut(original);
        }
        return output.toByteArray();
    }

    static String shell(String command, String... more) throws Exception {
        return new String(runShell(0, command, more)).trim();
    }

    static void checkShell() throws Exception {
        var local = Files.createTempFile("hdfs-client", null);
        try {
            Files.write(local, Arrays.copyOf(DATA, 100_000));
            shell("-mkdir -p @/a/b");
            shell("-put", local.toString(), "@/a/put");
            shell("-cp @/a/put @/a/copy");
            shell("-mv @/a/copy @/a/b");
            Files.write(local, Arrays.copyOfRange(DATA, 100_000, 103_000));
            shell("-appendToFile", local.toString(), "@/a/b/copy");
            shell("-get -f @/a/b/copy", local.toString());
            expectBytes(Files.readAllBytes(local), Arrays.copyOf(DATA, 103_000));
        } finally {
            Files.deleteIfExists(local);
        }
        expectBytes(runShell(0, "-cat @/a/put"), Arrays.copyOf(DATA, 100_000));
        expectBytes(runShell(0, "-tail @/a/put"), Arrays.copyOfRange(DATA, 100_000 - 1024, 100_000));
        expectMatch(shell("-checksum @/a/put"), ".*MD5-of-0MD5-of-512CRC32C\\s+0+20+db3b20964463bd0005aaf84457bb6625");
        shell("-truncate -w 700 @/a/b/copy");
        finish(fs.create(path("shell/a/b/part")), 700, 1000);
        finish(fs.create(path("shell/a/b/last")), 1000, 2000);
        shell("-concat @/a/b/copy @/a/b/part @/a/b/last");
        expectData(path("shell/a/b/copy"), 2000);
        shell("-touchz @/empty");
        shell("-chmod 600 @/a/put");
        shell("-setrep 2 @/a/put");
        expectMatch(shell("-ls -R @/a"),
            "drwxr-xr-x .*/a/b\n-rw-r--r-- .* 2000 .*/a/b/copy\n-rw------- .* 100000 .*/a/put");
        expectMatch(shell("-du -s @"), "102000 +\\d+ +/java-files/shell");
        expectMatch(shell("-df @"), "Filesystem.*\n(web)?hdfs://\\S+ +[1-9]\\d* +\\d+ +\\d+ +\\d+%");
        expectMatch(shell("-count @"), "3 +3 +102000 /java-files/shell");
        expect(shell("-stat %n,%b,%o,%a,%F @/a/put"), "put,100000,1048576,600,regular file");
        shell("-test -d @/a");
        shell("-test -z @/empty");
        runShell(1, "-test -e @/missing");
        shell("-rm -r @/a");
        expect(list(path("shell")), List.of("empty"));
        var trash = new Path(FileSystem.get(settings).getTrashRoot(path("shell")).toUri().getPath());
        expectData(new Path(trash, "Current/java-files/shell/a/put"), 100_000);
        shell("-expunge");
        expectMatch(list(trash).toString(), "\\[\\d+]");
        shell("-expunge -immediate");
        expect(list(trash), List.of());
    }

    static void checkFiles() throws Exception {
        fs.delete(path("/java-files"), true);
        checkReads();
        checkChecksums();
        checkListings();
        checkRenamesAndDeletes();
        checkAppends();
        checkFlushes();
        checkLeases();
        checkAttributes();
        checkErrors();
        checkShell();
    }

    /** Runs the shell through WebHDFS, and compares what WebHDFS and the native protocol say about the same files. */
    static void checkWeb(String address) throws Exception {
        settings.set("fs.defaultFS", "webhdfs://" + address);
        fs.delete(path("shell"), true);
        checkShell();
        var web = FileSystem.get(settings);
        for (int length : new int[] {0, 513, 2 * BLOCK + 1, DATA.length}) {
            var file = path("web/" + length);
            finish(web.create(file), 0, length);
            expectData(file, length);
            expect(web.getFileChecksum(file), fs.getFileChecksum(file));
            expect(describe(web.getFileBlockLocations(file, 0, length)), describe(fs.getFileBlockLocations(file, 0, length)));
            expect(web.getFileStatus(file).getModificationTime(), fs.getFileStatus(file).getModificationTime());
        }
        try (var input = web.open(path("web/" + DATA.length))) {
            input.seek(BLOCK - 700);
            expectBytes(input.readNBytes(2000), Arrays.copyOfRange(DATA, BLOCK - 700, BLOCK + 1300));
        }
        var listed = fs.exists(path("many")) ? path("many") : path("web");
        var names = new ArrayList<String>();
        for (var entries = web.listStatusIterator(listed); entries.hasNext();) {
            names.add(entries.next().getPath().getName());
        }
        expect(names, list(listed));
        expect(Stream.of(web.listStatus(listed)).map(status -> status.getPath().getName()).toList(), names);
        expectFailure(FileAlreadyExistsException.class, () -> web.create(path("web/0"), false).close());
        expectFailure(FileNotFoundException.class, () -> web.open(path("web/missing")).read());
    }

    /** Checks that the server refuses a call, and that the message matches the pattern `feature`. */
    static void expectRefusal(String feature, Action action) throws IOException {
        var failure = failureOf(action);
        expect(feature + ": " + classOf(failure), feature + ": " + UnsupportedOperationException.class.getName());
        expectMatch(failure.getMessage(), "(?i).*(" + feature + ").*");
        expectData(new Path("/java-refusals/file"), 100);
    }

    @SuppressWarnings("deprecation")
    static void checkRefusals() throws Exception {
        Path directory = new Path("/java-refusals"), file = write(new Path(directory, "file"), 100);
        var acl = AclEntry.parseAclSpec("user::rw-,user:alice:r--,group::r--,other::---", true);
        FileSystem.enableSymlinks();
        expectRefusal("snapshot", () -> fs.allowSnapshot(directory));
        expectRefusal("snapshot", () -> fs.createSnapshot(directory, "first"));
        expectRefusal("quota", () -> fs.setQuota(directory, 100, 1L << 30));
        expectRefusal("acl", () -> fs.setAcl(file, acl));
        expectRefusal("acl", () -> fs.modifyAclEntries(file, acl));
        expectRefusal("xattr|extended attribute", () -> fs.setXAttr(file, "user.color", new byte[1]));
        expectRefusal("erasure", () -> fs.setErasureCodingPolicy(directory, "RS-6-3-1024k"));
        expectRefusal("encryption", () -> fs.createEncryptionZone(directory, "key"));
        expectRefusal("symlink|symbolic link", () -> fs.createSymlink(file, new Path(directory, "link"), false));
        expectRefusal("storage ?polic", () -> fs.setStoragePolicy(directory, "COLD"));
        var top = new Path("/java-refused-file");
        expect(failureOf(() -> write(top, 1)) instanceof IOException, true);
        expect(failureOf(() -> fs.rename(file, top, Rename.NONE)) instanceof IOException, true);
        expect(fs.exists(top), false);
        expectData(write(file, 200), 200);
    }

    static byte[] nextRecord(Random random) {
        var record = new byte[random.nextInt(100) == 0 ? 300_000 : 100 + random.nextInt(2901)];
        random.nextBytes(record);
        return record;
    }

    /** Flushes records until standard input closes. Answers each line of input with `ok` after 50 further records. */
    static void writeLog() throws Exception {
        var lines = new Semaphore(0);
        var reader = CompletableFuture.runAsync(
            () -> new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> lines.release()));
        var file = new Path("/java-writer/log");
        var random = new Random(1);
        int records = 0;
        try (var output = fs.create(file)) {
            System.out.println("writing");
            while (!reader.isDone() || lines.availablePermits() > 0) {
                boolean isAsked = lines.tryAcquire();
                for (int end = records + (isAsked ? 50 : 1); records < end; records++) {
                    output.write(nextRecord(random));
                    output.hflush();
                    Thread.sleep(2);
                }
                if (isAsked) {
                    System.out.println("ok");
                }
            }
        }
        random = new Random(1);
        try (var input = fs.open(file)) {
            for (int number = 0; number < records; number++) {
                var wanted = nextRecord(random);
                long offset = input.getPos();
                if (!Arrays.equals(input.readNBytes(wanted.length), wanted)) {
                    throw new AssertionError("record " + number + " of " + records + " differs, at offset " + offset);
                }
            }
            expect(input.read(), -1);
            expect(fs.getFileStatus(file).getLen(), input.getPos());
        }
    }

    static void checkAllowed(Path parent) throws Exception {
        Path directory = new Path(parent, "allowed"), renamed = new Path(directory, "renamed");
        var file = write(new Path(directory, "file"), 100_000);
        finish(fs.append(file), 100_000, 101_000);
        expect(fs.rename(file, renamed), true);
        expect(list(directory), List.of("renamed"));
        expectData(renamed, 101_000);
        expect(fs.delete(directory, true), true);
    }

    static void checkDenied(Path parent) {
        Path file = new Path(parent, "file"), other = new Path(parent, "other");
        var denials = Set.of(AccessControlException.class.getName(), InvalidToken.class.getName(),
            javax.security.sasl.SaslException.class.getName());
        new TreeMap<>(Map.<String, Action>of(
            "create", () -> fs.create(file), "open", () -> fs.open(file), "listStatus", () -> fs.listStatus(parent),
            "mkdirs", () -> fs.mkdirs(other), "delete", () -> fs.delete(file, true),
            "rename", () -> fs.rename(file, other)
        )).forEach((name, action) -> {
            try {
                action.run();
            } catch (Exception failure) {
                var causes = Stream.<Throwable>iterate(failure, Objects::nonNull, Throwable::getCause);
                if (causes.map(HdfsClient::classOf).anyMatch(denials::contains)) {
                    return;
                }
                throw new AssertionError(name + " failed, but was not denied", failure);
            }
            throw new AssertionError(name + " was allowed");
        });
    }

    static Configuration configure(String[] addresses) {
        var settings = new Configuration();
        settings.set("fs.defaultFS", "hdfs://" + (addresses.length == 1 ? addresses[0] : "holdfast"));
        settings.setInt("dfs.blocksize", BLOCK);
        settings.setInt("fs.trash.interval", 60);
        settings.set("dfs.user.home.dir.prefix", "/java-files/home"); // The trash is in the home directory.
        // A real NameNode often refuses the first `complete`, and the client's default pause is then 400 ms.
        settings.setInt("dfs.client.block.write.locateFollowingBlock.initial.delay.ms", 10);
        settings.setInt("dfs.client.block.write.locateFollowingBlock.retries", 10);
        if (addresses.length > 1) {
            var names = IntStream.range(0, addresses.length).mapToObj(index -> "node" + index).toList();
            settings.set("dfs.nameservices", "holdfast");
            settings.set("dfs.ha.namenodes.holdfast", String.join(",", names));
            for (int index = 0; index < addresses.length; index++) {
                settings.set("dfs.namenode.rpc-address.holdfast." + names.get(index), addresses[index]);
            }
            settings.set("dfs.client.failover.proxy.provider.holdfast",
                "org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider");
            settings.setInt("dfs.client.failover.sleep.base.millis", 50);
            settings.setInt("dfs.client.failover.sleep.max.millis", 500);
            settings.setInt("dfs.client.failover.max.attempts", 60);
        }
        return settings;
    }

    public static void main(String[] arguments) {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "warn");
        try {
            new Random(1).nextBytes(DATA);
            settings = configure(arguments[0].split(","));
            fs = connect();
            for (var argument : List.of(arguments).subList(1, arguments.length)) {
                var words = argument.split("=");
                switch (words[0]) {
                    case "files" -> checkFiles();
                    case "refusals" -> checkRefusals();
                    case "writer" -> writeLog();
                    case "web" -> checkWeb(words[1]);
                    case "allowed" -> checkAllowed(new Path(words[1]));
                    case "open" -> fs.setPermission(new Path(words[1]), new FsPermission("777"));
                    case "denied" -> checkDenied(new Path(words[1]));
                    default -> throw new IllegalArgumentException("unknown case " + argument);
                }
            }
        } catch (Throwable failure) {
            failure.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }
}
