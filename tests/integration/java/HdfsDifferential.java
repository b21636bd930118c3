// Runs the same random operations on two HDFS servers, and compares results, exception classes and trees.
// The arguments are URI_A URI_B FIRST_SEED SEEDS OPERATIONS. Operations are chosen from the tree of A, so A should be
// the real HDFS. With -Dcases=true, the program also prints the outcomes on A for each operation and situation.

import java.io.*;
import java.net.URI;
import java.util.*;
import java.util.function.Predicate;
import java.util.regex.*;
import java.util.stream.*;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.*;
import org.apache.hadoop.fs.FileSystem;
import org.apache.hadoop.fs.Options.Rename;
import org.apache.hadoop.fs.permission.FsPermission;
import org.apache.hadoop.hdfs.*;
import org.apache.hadoop.hdfs.protocol.HdfsFileStatus;
import org.apache.hadoop.ipc.RemoteException;

public class HdfsDifferential {
    /**
     * Explains a difference. The pattern `step` must match the start of a step's name, such as `append [directory]`.
     * All matches of the pattern `text` are then hidden in both results.
     */
    record Known(String step, String text, String reason) {}

    static final List<Known> KNOWN = List.of(
        new Known("", "replication=\\d+", "Holdfast always keeps min(3, nodes) copies"),
        new Known("", "directory mtime=\\w+", "Holdfast does not change a directory's mtime with its children"),
        new Known("", "mtime=\\w+(?= open)", "in Holdfast, each flush changes the mtime of an open file"),
        new Known("", "open length=\\d+", "Holdfast lists the flushed length of an open file, and HDFS an older one"),
        new Known("recoverLease \\[open|truncate \\[file", "^(true|false)$", "Holdfast finishes at once"),
        new Known("close \\[deleted", "^throws \\w+", "in HDFS, a DataNode or the NameNode objects first"),
        new Known("close \\[recovered", "^(throws \\w+|ok)", "HDFS may let a former writer close, Holdfast never"));

    static final int BLOCK = 1 << 20;
    static final byte[] DATA = new byte[2 * BLOCK];
    static final List<String> NAMES = List.of("a", "a-b", "c");
    /** Lists the operations. A repeated name makes its operation more frequent. */
    static final String[] OPERATIONS = ("mkdirs mkdirs create create create createNonRecursive append append write"
        + " close rename rename rename2 rename2 delete truncate concat concat setPermission setOwner setTimes"
        + " getFileStatus listStatus read read getContentSummary recoverLease isFileClosed getFileChecksum").split(" ");
    static final Map<String, Integer> COUNTS = new TreeMap<>(), FAILURES = new TreeMap<>(), EXPLAINED = new TreeMap<>();
    static final Map<String, Set<String>> CASES = new TreeMap<>();

    record Entry(FileStatus status, boolean isOpen) {
        long id() {
            return ((HdfsFileStatus) status).getFileId();
        }

        @Override
        public String toString() {
            // Only the small times that `setTimes` gives can be equal on two servers.
            var mtime = status.getModificationTime() < 1_000_000 ? status.getModificationTime() + "" : "recent";
            return status.getPath().toUri().getPath() + (status.isDirectory() ? " directory" : " file")
                + " mtime=" + mtime + (isOpen ? " open" : "") + " length=" + status.getLen()
                + " block=" + status.getBlockSize() + " replication=" + status.getReplication()
                + " " + status.getPermission() + " " + status.getOwner() + ":" + status.getGroup();
        }
    }

    /** Holds two clients of one server, so that leases conflict, and their open files by the step that opened them. */
    record Server(List<DistributedFileSystem> clients, Map<Integer, FSDataOutputStream> outputs) {}

    interface Operation {
        Object run(DistributedFileSystem fs, Map<Integer, FSDataOutputStream> outputs) throws Exception;
    }

    interface Action {
        void run(DistributedFileSystem fs) throws Exception;
    }

    /** Ends a seed. An explained difference does so too if the trees may differ from then on. */
    static class Difference extends Exception {
        final boolean isExplained;

        Difference(String message, boolean isExplained) {
            super(message);
            this.isExplained = isExplained;
        }
    }

    final Server first, second;
    final Random random;
    final Path root;
    final Map<Integer, Integer> clientOfOutput = new HashMap<>();
    Map<Path, Entry> tree = new TreeMap<>();
    int step, client;
    String description = "";

    HdfsDifferential(Server first, Server second, long seed) {
        this.first = first;
        this.second = second;
        random = new Random(new SplittableRandom(seed).nextLong()); // Close seeds would begin with close numbers.
        root = new Path("/diff-" + seed);
    }

    static Server connect(String uri) throws IOException {
        var settings = new Configuration();
        settings.setInt("dfs.blocksize", BLOCK);
        settings.set("dfs.checksum.combine.mode", "COMPOSITE_CRC");
        // A real NameNode often refuses the first `complete`, and the client's default pause is then 400 ms.
        settings.setInt("dfs.client.block.write.locateFollowingBlock.initial.delay.ms", 10);
        settings.setInt("dfs.client.block.write.locateFollowingBlock.retries", 10);
        // An append fails if its file asks for three copies and HDFS has fewer DataNodes.
        try (var fs = FileSystem.newInstance(URI.create(uri), settings)) {
            settings.setInt("dfs.replication", fs.getServerDefaults(new Path("/")).getReplication());
        }
        var clients = new ArrayList<DistributedFileSystem>();
        while (clients.size() < 2) {
            clients.add((DistributedFileSystem) FileSystem.newInstance(URI.create(uri), settings));
        }
        return new Server(clients, new TreeMap<>());
    }

    static Entry entryOf(DistributedFileSystem fs, FileStatus status) throws IOException {
        return new Entry(status, status.isFile() && !fs.isFileClosed(status.getPath()));
    }

    /** Returns all entries at and below `path`, with each directory's children in the order of its listing. */
    static Map<Path, Entry> walk(DistributedFileSystem fs, Path path) throws IOException {
        var entries = new LinkedHashMap<Path, Entry>();
        for (var pending = new ArrayDeque<>(List.of(fs.getFileStatus(path))); !pending.isEmpty();) {
            var status = pending.remove();
            entries.put(Path.getPathWithoutSchemeAndAuthority(status.getPath()), entryOf(fs, status));
            if (status.isDirectory()) {
                pending.addAll(List.of(fs.listStatus(status.getPath())));
            }
        }
        return entries;
    }

    static String lines(Collection<?> items) {
        return items.stream().map(Object::toString).collect(Collectors.joining("\n"));
    }

    static String read(DistributedFileSystem fs, Path file, long offset, int length) throws IOException {
        try (var input = fs.open(file)) {
            input.seek(offset);
            var bytes = input.readNBytes(length);
            return bytes.length + " bytes with hash " + Arrays.hashCode(bytes);
        }
    }

    /** Waits for the truncation or recovery that HDFS finishes in the background, and returns `isFinished`. */
    static boolean awaitClosed(DistributedFileSystem fs, Path file, boolean isFinished) throws Exception {
        for (int attempt = 0; !isFinished && !fs.isFileClosed(file); attempt++) {
            if (attempt == 1000) {
                throw new IllegalStateException(file + " stays open");
            }
            Thread.sleep(20);
        }
        return isFinished;
    }

    <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    /** Picks an existing file with the given chance, and otherwise any path of up to three names. */
    Path pickPath(int filePercent) {
        var path = root;
        for (int depth = pick(List.of(1, 1, 2, 2, 2, 3)); depth > 0; depth--) {
            path = pickChild(path);
        }
        return random.nextInt(100) < filePercent ? pickExisting(FileStatus::isFile, path) : path;
    }

    Path pickChild(Path parent) {
        return new Path(parent, pick(NAMES));
    }

    /** Picks a path of the tree, but not its first, which is the root. */
    Path pickExisting(Predicate<FileStatus> condition, Path fallback) {
        var choices = tree.keySet().stream().skip(1).filter(path -> condition.test(tree.get(path).status)).toList();
        return choices.isEmpty() ? fallback : pick(choices);
    }

    int pickLength() {
        return random.nextInt(15) == 0 ? BLOCK + pick(List.of(-1, 0, 700))
            : pick(List.of(0, 1, 512, random.nextInt(2000), random.nextInt(2000), random.nextInt(100_000)));
    }

    /** Names the situation of a path on server A. */
    String situation(Path path) {
        var entry = tree.get(path);
        if (entry == null) {
            var ancestor = path.getParent();
            while (!tree.containsKey(ancestor)) {
                ancestor = ancestor.getParent();
            }
            boolean isParent = ancestor.equals(path.getParent());
            return tree.get(ancestor).status.isFile() ? (isParent ? "parent is a file" : "ancestor is a file")
                : isParent ? "missing" : "missing parent";
        }
        if (entry.status.isDirectory()) {
            boolean hasChildren = tree.keySet().stream().anyMatch(other -> path.equals(other.getParent()));
            return hasChildren ? "directory" : "empty directory";
        }
        boolean isOwn = first.outputs.keySet().stream()
            .anyMatch(key -> clientOfOutput.get(key) == client && fileIdOf(key) == entry.id());
        return !entry.isOpen ? "file" : isOwn ? "open by itself" : "open by another";
    }

    long fileIdOf(int key) {
        return ((DFSOutputStream) first.outputs.get(key).getWrappedStream()).getFileId();
    }

    String resultOf(Server server, Operation operation, List<String> messages) {
        try {
            return String.valueOf(operation.run(server.clients.get(client), server.outputs));
        } catch (Exception failure) {
            messages.add((server == first ? "A" : "B") + " says: " + failure.toString().lines().findFirst().get());
            var name = failure instanceof RemoteException remote ? remote.getClassName() : failure.getClass().getName();
            return "throws " + name.substring(name.lastIndexOf('.') + 1);
        }
    }

    /** Runs an operation on both servers, and returns the result on A. */
    String compare(String name, Operation operation) throws Difference {
        var messages = new ArrayList<String>();
        String a = resultOf(first, operation, messages), b = resultOf(second, operation, messages);
        String restA = a, restB = b;
        for (var known : KNOWN) {
            if (!restA.equals(restB) && name.matches("(?:" + known.step + ").*")) {
                if (!matchesOf(known, restA).equals(matchesOf(known, restB))) {
                    EXPLAINED.merge(known.reason, 1, Integer::sum);
                }
                restA = restA.replaceAll(known.text, "*");
                restB = restB.replaceAll(known.text, "*");
            }
        }
        if (!restA.equals(restB) || (messages.size() == 1 && !name.startsWith("close"))) {
            List<String> linesA = restA.lines().toList(), linesB = restB.lines().toList();
            boolean isList = linesA.size() > 1 && linesB.size() > 1 && !Set.copyOf(linesA).equals(Set.copyOf(linesB));
            var shownA = isList ? lines(linesA.stream().filter(line -> !linesB.contains(line)).toList()) : a;
            var shownB = isList ? lines(linesB.stream().filter(line -> !linesA.contains(line)).toList()) : b;
            throw new Difference(name + "\nA: " + shownA + "\nB: " + shownB + "\n" + lines(messages),
                restA.equals(restB));
        }
        return a;
    }

    static List<String> matchesOf(Known known, String result) {
        return Pattern.compile(known.text).matcher(result).results().map(MatchResult::group).toList();
    }

    /** Compares one operation, and counts its outcome. */
    void call(String name, String situation, Object arguments, Operation operation) throws Difference {
        description = name + " " + arguments + " by client " + client;
        COUNTS.merge(name, 1, Integer::sum);
        var result = compare(name + " [" + situation + "]", operation);
        FAILURES.merge(name, result.startsWith("throws ") ? 1 : 0, Integer::sum);
        CASES.computeIfAbsent(name + " [" + situation + "]", key -> new TreeSet<>())
            .add(result.matches("true|false|throws \\w+") ? result : "ok");
    }

    static Operation withoutResult(Action action) {
        return (fs, outputs) -> {
            action.run(fs);
            return "ok";
        };
    }

    /** Opens a file with `opening`, writes to it, and sometimes leaves it open after a flush. */
    void openAndWrite(String name, Path path, Operation opening) throws Difference {
        int start = random.nextInt(1000), length = pickLength();
        boolean staysOpen = random.nextInt(4) == 0;
        clientOfOutput.put(step, client);
        call(name, situation(path), List.of(path, length, staysOpen ? "stays open" : "closes"), (fs, outputs) -> {
            var output = (FSDataOutputStream) opening.run(fs, outputs);
            output.write(DATA, start, length);
            if (staysOpen) {
                outputs.put(step, output);
                output.hflush();
            } else {
                output.close();
            }
            return output.getPos();
        });
    }

    void close(int key, String situation) throws Difference {
        call("close", situation, "the file of step " + key + " after (" + description + ")", (fs, outputs) -> {
            outputs.remove(key).close();
            return "ok";
        });
    }

    /** Compares the trees, and closes writers that have lost their files. In HDFS, more writes race with cleanup. */
    void compareTrees() throws Difference {
        compare("tree", (fs, outputs) -> {
            var entries = walk(fs, root);
            tree = outputs == first.outputs ? entries : tree;
            return lines(entries.values());
        });
        for (int key : List.copyOf(first.outputs.keySet())) {
            var entry = tree.values().stream().filter(candidate -> candidate.id() == fileIdOf(key)).findAny();
            if (entry.isEmpty() || !entry.get().isOpen) {
                close(key, entry.isEmpty() ? "deleted" : "recovered");
            }
        }
    }

    void runOperation(String name) throws Difference {
        int filePercent = name.matches("mkdirs|create.*") ? 10 : name.matches("rename.*|delete|set.*|list.*") ? 25 : 65;
        var anyPath = pickPath(filePercent);
        var path = name.startsWith("rename") && random.nextBoolean() ? pickExisting(status -> true, anyPath) : anyPath;
        var situation = situation(path);
        boolean flag = random.nextBoolean();
        // The listed length of an open file may be too small, which is harmless for choosing offsets.
        int size = tree.containsKey(path) ? (int) tree.get(path).status.getLen() : 0;
        int offset = pick(List.of(0, size, size + 1, size / BLOCK * BLOCK, random.nextInt(size + 1), size / 2));
        int length = pickLength();
        switch (name) {
            case "mkdirs" -> call(name, situation, path, (fs, outputs) -> fs.mkdirs(path));
            case "create" -> openAndWrite(flag ? "create overwrite" : name, path,
                (fs, outputs) -> fs.create(path, flag));
            case "createNonRecursive" -> openAndWrite(flag ? name + " overwrite" : name, path,
                (fs, outputs) -> fs.createNonRecursive(path, flag, 4096, fs.getDefaultReplication(), BLOCK, null));
            case "append" -> openAndWrite(name, path, (fs, outputs) -> fs.append(path));
            case "write", "close" -> {
                if (first.outputs.isEmpty()) {
                    return;
                }
                int key = pick(List.copyOf(first.outputs.keySet()));
                if (name.equals("close")) {
                    close(key, "open");
                    return;
                }
                call(name, "open", length + " bytes to the file of step " + key, (fs, outputs) -> {
                    outputs.get(key).write(DATA, step % 1000, length);
                    outputs.get(key).hflush();
                    return outputs.get(key).getPos();
                });
            }
            case "rename", "rename2" -> {
                var directory = pickExisting(FileStatus::isDirectory, root);
                var target = random.nextInt(15) == 0 ? path.getParent()
                    : pick(List.of(pickPath(10), pickPath(10), directory, pickChild(directory), pickChild(directory)));
                var relation = target.equals(path) ? "itself" : target.equals(path.getParent()) ? "its parent"
                    : (target.toString().startsWith(path + "/") ? "inside, " : "") + situation(target);
                var option = flag ? Rename.OVERWRITE : Rename.NONE;
                call(name.equals("rename2") && flag ? "rename2 overwrite" : name, situation + " to " + relation,
                    List.of(path, target), name.equals("rename") ? (fs, outputs) -> fs.rename(path, target)
                        : withoutResult(fs -> fs.rename(path, target, option)));
            }
            case "delete" -> call(flag ? "delete recursive" : name, situation, path,
                (fs, outputs) -> fs.delete(path, flag));
            case "truncate" -> call(name, situation + (offset > size ? ", longer" : offset == size ? ", equal" : ""),
                List.of(path, offset), (fs, outputs) -> awaitClosed(fs, path, fs.truncate(path, offset)));
            case "concat" -> {
                var sources = Stream.generate(() -> random.nextInt(5) == 0 ? pickPath(50) : pickChild(path.getParent()))
                    .limit(random.nextInt(5) == 0 ? 2 : 1).toList();
                // Two closed files in one directory are too rare by chance.
                for (var source : flag ? sources : List.<Path>of()) {
                    openAndWrite("create overwrite", source, (fs, outputs) -> fs.create(source, true));
                    compareTrees();
                }
                var relations = sources.stream().map(source -> source.equals(path) ? "itself" : situation(source)
                    + (situation(source).equals("file") && tree.get(source).status.getLen() == 0 ? ", empty" : "")
                    + (source.getParent().equals(path.getParent()) ? "" : ", elsewhere")).toList();
                call(name, situation(path) + " from " + String.join(" and ", relations), List.of(path, sources),
                    withoutResult(fs -> fs.concat(path, sources.toArray(Path[]::new))));
            }
            case "setPermission" -> {
                var mode = new FsPermission(pick(List.of("700", "755", "640", "1777")));
                call(name, situation, List.of(path, mode), withoutResult(fs -> fs.setPermission(path, mode)));
            }
            case "setOwner" -> {
                String owner = pick(Arrays.asList("alice", "bob", null));
                String group = flag || owner == null ? "staff" : null;
                call(name, situation, path + " " + owner + ":" + group,
                    withoutResult(fs -> fs.setOwner(path, owner, group)));
            }
            case "setTimes" -> {
                long mtime = flag ? 1 + random.nextInt(999_999) : -1, atime = pick(List.of(-1, 1234));
                call(name, situation, List.of(path, mtime, atime), (fs, outputs) -> {
                    fs.setTimes(path, mtime, atime);
                    var status = fs.getFileStatus(path);
                    return List.of(mtime < 0 ? -1 : status.getModificationTime(),
                        atime < 0 ? -1 : status.getAccessTime());
                });
            }
            case "getFileStatus" -> call(name, situation, path, (fs, outputs) -> entryOf(fs, fs.getFileStatus(path)));
            case "listStatus" -> call(name, situation, path, (fs, outputs) -> {
                var entries = new ArrayList<Entry>();
                for (var status : fs.listStatus(path)) {
                    entries.add(entryOf(fs, status));
                }
                return lines(entries);
            });
            case "read" -> call(name, situation + (offset > size ? ", after the end" : ""),
                List.of(path, offset, length), (fs, outputs) -> read(fs, path, offset, length));
            case "getContentSummary" -> call(name, situation, path, (fs, outputs) -> {
                var summary = fs.getContentSummary(path);
                boolean hasOpenFile = walk(fs, path).values().stream().anyMatch(Entry::isOpen);
                return summary.getDirectoryCount() + " directories, " + summary.getFileCount() + " files,"
                    + (hasOpenFile ? " open" : "") + " length=" + summary.getLength();
            });
            case "recoverLease" -> call(name, situation, path,
                (fs, outputs) -> awaitClosed(fs, path, fs.recoverLease(path)));
            case "isFileClosed" -> call(name, situation, path, (fs, outputs) -> fs.isFileClosed(path));
            case "getFileChecksum" -> call(name, situation, path, (fs, outputs) -> fs.getFileChecksum(path));
            default -> throw new IllegalArgumentException(name);
        }
    }

    void run(int operations) throws Exception {
        for (var server : List.of(first, second)) {
            server.clients.get(0).delete(root, true);
            server.clients.get(0).mkdirs(root);
        }
        compareTrees();
        for (step = 0; step < operations; step++) {
            client = random.nextInt(2);
            description = "";
            var name = pick(List.of(OPERATIONS));
            runOperation(name);
            if (!name.matches("(get|list|read|is).*")) {
                compareTrees();
            }
        }
        for (int key : List.copyOf(first.outputs.keySet())) {
            description = "the last step";
            close(key, "open");
        }
        compareTrees();
        for (var path : tree.keySet()) {
            if (tree.get(path).status.isFile()) {
                description = "the final read of " + path;
                compare("content", (fs, outputs) -> read(fs, path, 0, Integer.MAX_VALUE));
            }
        }
    }

    public static void main(String[] arguments) throws Exception {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "warn");
        // Writers that have lost their files would fill the output with warnings.
        System.setProperty("org.slf4j.simpleLogger.log.org.apache.hadoop.hdfs", "error");
        new Random(1).nextBytes(DATA);
        int differences = 0;
        long firstSeed = Long.parseLong(arguments[2]);
        for (long seed = firstSeed; seed < firstSeed + Long.parseLong(arguments[3]); seed++) {
            var test = new HdfsDifferential(connect(arguments[0]), connect(arguments[1]), seed);
            try {
                test.run(Integer.parseInt(arguments[4]));
            } catch (Difference difference) {
                differences += difference.isExplained ? 0 : 1;
                System.out.printf("%s at seed %d, step %d, %s: %s%n",
                    difference.isExplained ? "known end" : "DIFFERENCE", seed, test.step, test.description,
                    difference.getMessage().trim().replace("\n", "\n    "));
            }
            for (var server : List.of(test.first, test.second)) {
                server.clients.forEach(org.apache.hadoop.io.IOUtils::closeStream);
            }
        }
        if (Boolean.getBoolean("cases")) {
            CASES.forEach((name, outcomes) -> System.out.println(name + ": " + String.join(", ", outcomes)));
        }
        COUNTS.forEach((name, count) ->
            System.out.printf("%-30s %6d calls, %6d exceptions%n", name, count, FAILURES.getOrDefault(name, 0)));
        EXPLAINED.forEach((reason, count) -> System.out.printf("known, %d times: %s%n", count, reason));
        System.out.println(differences + " unexplained differences");
        System.exit(differences == 0 ? 0 : 1);
    }
}
