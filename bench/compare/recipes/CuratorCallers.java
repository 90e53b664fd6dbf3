import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryNTimes;

/** Callers of Curator's lock, each in a thread. Answers `connect` and `run` of load/requests.ts, one line of JSON each. */
public class CuratorCallers {
  static final List<CuratorFramework> clients = new ArrayList<>();
  static final ExecutorService threads = Executors.newCachedThreadPool();
  static final AtomicLong names = new AtomicLong();
  static final AtomicLong answers = new AtomicLong();

  public static void main(String[] arguments) throws Exception {
    BufferedReader requests = new BufferedReader(new InputStreamReader(System.in));
    for (String line = requests.readLine(); line != null; line = requests.readLine()) {
      System.out.println(field(line, "type").equals("connect") ? connect(line) : run(line));
    }
    System.exit(0);
  }

  /** Returns a field of a flat request, without its quotes or brackets. */
  static String field(String request, String name) {
    Matcher found = Pattern.compile("\"" + name + "\":(\\[[^\\]]*|[^,}]*)").matcher(request);
    if (!found.find()) throw new IllegalArgumentException("no " + name + " in " + request);
    return found.group(1).replaceAll("[\\[\"]", "");
  }

  static String connect(String request) throws Exception {
    for (CuratorFramework client : clients) client.close();
    clients.clear();
    String[] ports = field(request, "ports").split(",");
    for (int index = 0; index < Integer.parseInt(field(request, "connections")); index++) {
      CuratorFramework client =
          CuratorFrameworkFactory.builder()
              .connectString("127.0.0.1:" + ports[index % ports.length])
              .ensembleTracker(false)
              .retryPolicy(new RetryNTimes(10, 1))
              .build();
      client.start();
      client.blockUntilConnected();
      clients.add(client);
    }
    return "\"connected\"";
  }

  static String run(String request) throws Exception {
    String operation = field(request, "operation");
    double seconds = Double.parseDouble(field(request, "seconds"));
    long warm = System.nanoTime() + (long) (seconds * 1e8);
    long end = warm + (long) (seconds * 1e9);
    List<Callable<List<Double>>> callers = new ArrayList<>();
    for (int index = 0; index < clients.size() * Integer.parseInt(field(request, "outstanding")); index++) {
      int caller = index;
      callers.add(() -> repeat(operation, caller, warm, end));
    }
    answers.set(0);
    List<Double> tookMs = new ArrayList<>();
    for (Future<List<Double>> one : threads.invokeAll(callers)) tookMs.addAll(one.get());
    Collections.sort(tookMs);
    int count = tookMs.size();
    return String.format(
        Locale.ROOT,
        "{\"perSecond\":%f,\"p50Ms\":%f,\"p99Ms\":%f,\"errors\":0,\"answers\":%d}",
        count / seconds,
        count == 0 ? 0 : tookMs.get(count / 2),
        count == 0 ? 0 : tookMs.get(count * 99 / 100),
        answers.get());
  }

  static List<Double> repeat(String operation, int caller, long warm, long end) throws Exception {
    CuratorFramework client = clients.get(caller % clients.size());
    List<Double> tookMs = new ArrayList<>();
    for (long now = System.nanoTime(); now < end; answers.incrementAndGet()) {
      long begun = now;
      InterProcessMutex lock = new InterProcessMutex(client, "/locks/" + nameFor(operation, caller));
      if (!operation.equals("try-lock")) lock.acquire();
      else if (!lock.acquire(0, TimeUnit.SECONDS)) throw new IllegalStateException("a new lock is held");
      if (operation.equals("lock-work")) Thread.sleep(5);
      lock.release();
      now = System.nanoTime();
      if (now >= warm && now < end) tookMs.add((now - begun) / 1e6);
    }
    return tookMs;
  }

  static String nameFor(String operation, int caller) {
    if (operation.equals("lock-contended")) return "shared";
    if (operation.equals("lock-mixed") && Math.random() < 0.1) return "room-" + (int) (Math.random() * 16);
    return operation.equals("lock-reused") ? "own-" + caller : "invoice-" + names.incrementAndGet();
  }
}
