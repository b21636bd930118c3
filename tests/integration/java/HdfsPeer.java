// Runs a real HDFS on loopback, for comparisons with Holdfast. The arguments are the number of DataNodes and a
// directory for the data. The program prints the URI of the file system and the address of WebHDFS.
// It runs until its standard input closes, or with a third argument, for benchmarks, until it is killed.
// Only then does the NameNode sync its log.

import java.io.*;
import java.util.Collections;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hdfs.*;

public class HdfsPeer {
    public static void main(String[] arguments) {
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "warn");
        var output = System.out;
        System.setOut(System.err); // Hadoop prints too, and the addresses must be the only lines.
        try {
            var settings = new HdfsConfiguration();
            // A pipeline must not lose nodes because the short bursts of a test make them look busy.
            settings.set("dfs.namenode.redundancy.considerLoad", "false");
            // Truncation and lease recovery wait for a heartbeat. Only DataNodes take an interval below one second.
            var dataNode = new Configuration(false);
            dataNode.set("dfs.heartbeat.interval", "100ms");
            int nodes = Integer.parseInt(arguments[0]);
            var cluster = new MiniDFSCluster.Builder(settings, new File(arguments[1])).numDataNodes(nodes)
                .skipFsyncForTesting(arguments.length <= 2)
                .dataNodeConfOverlays(Collections.nCopies(nodes, dataNode).toArray(Configuration[]::new)).build();
            cluster.waitActive();
            output.println("hdfs://127.0.0.1:" + cluster.getNameNodePort());
            output.println("127.0.0.1:" + cluster.getNameNode().getHttpAddress().getPort());
            if (arguments.length > 2) {
                Thread.currentThread().join();
            }
            System.in.transferTo(OutputStream.nullOutputStream());
            cluster.shutdown();
        } catch (Throwable failure) {
            failure.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }
}
