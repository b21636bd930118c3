// Runs HBase with its files on Holdfast's HDFS and its state in Holdfast's ZooKeeper, and kills servers under load.
//
// The argument is a folder for logs. HOLDFAST_HDFS, HOLDFAST_ZOOKEEPER and HOLDFAST_PIDS list the nodes. Of several nodes,
// the first one leads the files' Raft group and is killed.

import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hbase.*;
import org.apache.hadoop.hbase.client.*;
import org.apache.hadoop.hbase.util.Bytes;

public class Failures {
    static final TableName TABLE = TableName.valueOf("events");
    static final byte[] FAMILY = Bytes.toBytes("f");
    static final int WRITERS = 4;
    /** Rows that are written between two failures. */
    static final int ROWS = 2_000;
    static final String[] OPENED = {
        "java.nio", "sun.nio.ch", "java.lang", "java.lang.reflect", "java.io", "java.util", "java.util.concurrent",
        "jdk.internal.ref", "jdk.internal.misc"
    };

    static Path folder;
    static final List<Process> servers = new CopyOnWriteArrayList<>();
    /** The number of the next row. A writer repeats each row until HBase has acknowledged it. */
    static final AtomicInteger nextRow = new AtomicInteger();

    public static void main(String[] args) {
        try {
            run(args);
        } catch (Exception error) {
            error.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    static void run(String[] args) throws Exception {
        folder = Path.of(args[0]);
        Configuration settings = configure();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> servers.forEach(Process::destroyForcibly)));
        startHbase();
        try (Connection connection = ConnectionFactory.createConnection(settings); Admin admin = connection.getAdmin()) {
            var table = TableDescriptorBuilder.newBuilder(TABLE).setColumnFamily(ColumnFamilyDescriptorBuilder.of(FAMILY));
            admin.createTable(table.build(), new byte[][] {{'4'}, {'8'}, {'c'}});
            step(connection, "the rows are only in the WAL", () -> {});
            step(connection, "a region server was killed", () -> {
                ServerName holder = connection.getRegionLocator(TABLE).getRegionLocation(key(0), true).getServerName();
                kill(holder);
            });
            start("regionserver.HRegionServer");
            String[] pids = System.getenv("HOLDFAST_PIDS").split(",");
            if (pids.length > 1) {
                step(connection, "a node of Holdfast was killed",
                        () -> ProcessHandle.of(Long.parseLong(pids[0])).orElseThrow().destroyForcibly());
            }
            step(connection, "the table was flushed, compacted, split and copied", () -> {
                admin.flush(TABLE);
                admin.majorCompact(TABLE);
                admin.snapshot("snapshot", TABLE);
                admin.cloneSnapshot("snapshot", TableName.valueOf("copy"));
                admin.splitRegionAsync(admin.getRegions(TABLE).get(0).getRegionName(), new byte[] {'2'}).get();
            });
            step(connection, "all of HBase was killed", () -> {
                servers.forEach(Process::destroyForcibly);
                startHbase();
            });
        }
    }

    static Configuration configure() throws IOException {
        Configuration settings = new Configuration(false);
        String[] nodes = System.getenv("HOLDFAST_HDFS").split(",");
        List<String> names = new ArrayList<>();
        for (String node : nodes) {
            names.add("n" + names.size());
            settings.set("dfs.namenode.rpc-address.holdfast." + names.get(names.size() - 1), node);
        }
        settings.set("dfs.nameservices", "holdfast");
        settings.set("dfs.ha.namenodes.holdfast", String.join(",", names));
        settings.set("dfs.client.failover.proxy.provider.holdfast",
                "org.apache.hadoop.hdfs.server.namenode.ha.ConfiguredFailoverProxyProvider");
        settings.set("hbase.rootdir", "hdfs://holdfast/hbase");
        settings.set("hbase.zookeeper.quorum", System.getenv("HOLDFAST_ZOOKEEPER"));
        settings.set("hbase.cluster.distributed", "true");
        // The other settings let several servers share this machine, and shorten the waits.
        settings.set("hbase.tmp.dir", folder.resolve("tmp").toString());
        for (String server : List.of("master", "regionserver")) {
            settings.set("hbase." + server + ".port", "0");
            settings.set("hbase." + server + ".info.port", "-1");
            settings.set("hbase." + server + ".ipc.address", "127.0.0.1");
        }
        settings.set("hbase.master.hostname", "localhost");
        settings.set("hbase.unsafe.regionserver.hostname", "localhost");
        settings.set("zookeeper.session.timeout", "15000");
        settings.set("hbase.client.retries.number", "40");
        try (OutputStream file = Files.newOutputStream(folder.resolve("hbase-site.xml"))) {
            settings.writeXml(file);
        }
        return HBaseConfiguration.create(settings);
    }

    static void startHbase() throws IOException {
        for (String server : List.of("master.HMaster", "regionserver.HRegionServer", "regionserver.HRegionServer")) {
            start(server);
        }
    }

    static void start(String server) throws IOException {
        List<String> command = new ArrayList<>(List.of("java", "-Xmx1g", "-XX:TieredStopAtLevel=1",
                "-Dorg.slf4j.simpleLogger.showDateTime=true", "-cp", folder + ":" + System.getProperty("java.class.path")));
        Arrays.stream(OPENED).forEach(name -> command.add("--add-opens=java.base/" + name + "=ALL-UNNAMED"));
        command.addAll(List.of("org.apache.hadoop.hbase." + server, "start"));
        File log = folder.resolve(servers.size() + "-" + server.split("\\.")[0] + ".log").toFile();
        servers.add(new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log).start());
    }

    /** Kills the region server whose log says that it has this name. */
    static void kill(ServerName name) throws IOException {
        for (int number = 0; number < servers.size(); number++) {
            Path log = folder.resolve(number + "-regionserver.log");
            if (Files.exists(log) && Files.readString(log).contains("Serving as " + name)) {
                servers.get(number).destroyForcibly();
                return;
            }
        }
        throw new AssertionError("no process is " + name);
    }

    interface Action {
        void run() throws Exception;
    }

    /** Writes more rows, and takes the action when half of them are written. Then checks all rows. */
    static void step(Connection connection, String name, Action action) throws Exception {
        int end = nextRow.get() + ROWS;
        long start = System.nanoTime();
        ExecutorService writers = Executors.newFixedThreadPool(WRITERS);
        List<Future<?>> results = new ArrayList<>();
        for (int writer = 0; writer < WRITERS; writer++) {
            results.add(writers.submit(() -> {
                Table table = connection.getTable(TABLE);
                for (int row; (row = nextRow.getAndUpdate(it -> Math.min(it + 1, end))) < end; ) {
                    if (row == end - ROWS / 2) action.run();
                    table.put(new Put(key(row)).addColumn(FAMILY, FAMILY, value(row)));
                }
                return null;
            }));
        }
        for (Future<?> result : results) result.get();
        writers.shutdown();
        BitSet found = new BitSet();
        for (Result result : connection.getTable(TABLE).getScanner(FAMILY)) {
            int row = Bytes.toInt(result.value());
            if (Arrays.equals(result.getRow(), key(row)) && Arrays.equals(result.value(), value(row))) found.set(row);
        }
        System.out.printf("%s: %d of %d rows, after %.1f s%n", name, found.cardinality(), end, (System.nanoTime() - start) / 1e9);
        if (found.cardinality() != end) System.exit(1);
    }

    static byte[] key(int row) {
        return Bytes.toBytes(String.format("%08x", Integer.reverse(row)));
    }

    static byte[] value(int row) {
        byte[] bytes = new byte[1_000];
        new Random(row).nextBytes(bytes);
        Bytes.putInt(bytes, 0, row);
        return bytes;
    }
}
