import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;

/** Has the checks that the programs for the Java client and for the JDBC driver share. */
final class Checks {
  static final int THREADS = 4, COUNTERS = 2, COMMITS_PER_PHASE = 40;
  private static boolean failed;

  interface Action {
    void run() throws Exception;
  }

  interface Addition {
    /** Adds 1 to every counter in one transaction. Keeps {@code isCommitting} true while only the commit is left. */
    void run(AtomicBoolean isCommitting) throws Exception;
  }

  /** Runs a check and prints its result. The later checks run even if it fails. */
  static void step(String name, Action action) {
    try {
      action.run();
      System.out.println("ok " + name);
    } catch (Exception | AssertionError why) {
      failed = true;
      System.out.println("FAILED " + name + ": " + why);
    }
  }

  static void exit() {
    System.exit(failed ? 1 : 0);
  }

  /** Compares the printed forms of two values. */
  static void expect(Object got, Object wanted) {
    if (!String.valueOf(got).equals(String.valueOf(wanted))) {
      throw new AssertionError("got " + got + ", wanted " + wanted);
    }
  }

  static List<String> statements(String file) throws Exception {
    return List.of(Files.readString(Path.of(file)).split(";\n"));
  }

  /** Lets several threads add to the counters until the input ends. Then compares the totals with the commits. */
  static void addConcurrently(Addition addition, Callable<List<String>> readTotals) throws Exception {
    AtomicLong commits = new AtomicLong(), unknown = new AtomicLong(), errors = new AtomicLong();
    var stopping = new AtomicBoolean();
    var threads = new ArrayList<Thread>();
    Runnable keepAdding = () -> {
      while (!stopping.get()) {
        var isCommitting = new AtomicBoolean();
        try {
          Thread.sleep(20);
          addition.run(isCommitting);
          commits.incrementAndGet();
        } catch (Exception why) {
          (isCommitting.get() ? unknown : errors).incrementAndGet();
          System.out.println((isCommitting.get() ? "unknown outcome: " : "error before the commit: ") + why);
          why.printStackTrace();
        }
      }
    };
    for (int i = 0; i < THREADS; i++) {
      threads.add(new Thread(keepAdding));
      threads.get(i).start();
    }
    var input = new Scanner(System.in);
    do {
      for (long wanted = commits.get() + COMMITS_PER_PHASE; commits.get() < wanted; ) {
        Thread.sleep(20);
      }
      System.out.println("advanced");
    } while (input.hasNextLine() && input.nextLine() != null);
    stopping.set(true);
    for (var thread : threads) {
      thread.join();
    }
    var totals = readTotals.call();
    System.out.println("counters " + totals + " after " + commits + " commits, " + unknown + " unknown");
    expect(totals.get(1), totals.get(0));
    long total = Long.parseLong(totals.get(0));
    expect(commits.get() <= total && total <= commits.get() + unknown.get(), true);
    expect(errors, 0);
  }
}
