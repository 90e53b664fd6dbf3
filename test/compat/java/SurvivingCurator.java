import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;

/**
 * Tests Curator's mutex, latch and cache on three peers whose leader is killed again and again.
 * Argument: the servers. Writes until its input ends, then checks the result.
 */
public class SurvivingCurator {
  /**
   * Longer than any time without a leader, because Curator itself abandons a session after this
   * time without a connection.
   */
  private static final int SESSION_MS = 20_000;
  private static final AtomicInteger suspended = new AtomicInteger();
  private static final AtomicInteger lost = new AtomicInteger();
  private static final AtomicBoolean isHeld = new AtomicBoolean();
  private static volatile boolean isOver;

  private static CuratorFramework connect(String servers) throws Exception {
    CuratorFramework client = CuratorFrameworkFactory.builder()
        .connectString(servers)
        .sessionTimeoutMs(SESSION_MS)
        .retryPolicy(new RetryForever(50))
        .build();
    client.getConnectionStateListenable().addListener((one, state) -> {
      if (state == ConnectionState.SUSPENDED) suspended.incrementAndGet();
      if (state == ConnectionState.LOST) lost.incrementAndGet();
    });
    client.start();
    check(client.blockUntilConnected(30, TimeUnit.SECONDS), "connected");
    return client;
  }

  private static void check(boolean holds, String what) {
    if (!holds) throw new AssertionError("check failed: " + what);
  }

  private static void until(Callable<Boolean> condition, String what) throws Exception {
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(30);
    while (!condition.call()) {
      check(System.nanoTime() < deadline, what);
      Thread.sleep(20);
    }
  }

  private static long sessionOf(CuratorFramework client) throws Exception {
    return client.getZookeeperClient().getZooKeeper().getSessionId();
  }

  private static int count(CuratorFramework client) throws Exception {
    return Integer.parseInt(new String(client.getData().forPath("/curator/count")));
  }

  private static byte[] bytes(int number) {
    return Integer.toString(number).getBytes(StandardCharsets.UTF_8);
  }

  /**
   * Counts and creates a znode while it holds the mutex. Returns the number of turns. Both calls
   * can be repeated safely.
   */
  private static int takeTurns(CuratorFramework client) throws Exception {
    InterProcessMutex mutex = new InterProcessMutex(client, "/curator/mutex");
    int turns = 0;
    for (; !isOver; turns += 1) {
      mutex.acquire();
      check(isHeld.compareAndSet(false, true), "one at a time");
      int next = count(client) + 1;
      client.setData().forPath("/curator/count", bytes(next));
      try {
        client.create().forPath("/curator/added/" + next, bytes(next));
      } catch (KeeperException.NodeExistsException error) {
        // An earlier attempt has created it, but its answer was lost.
      }
      isHeld.set(false);
      mutex.release();
      Thread.sleep(5);
    }
    return turns;
  }

  public static void main(String[] arguments) throws Exception {
    List<CuratorFramework> clients = new ArrayList<>();
    List<Long> sessions = new ArrayList<>();
    List<LeaderLatch> latches = new ArrayList<>();
    for (int number = 0; number < 3; number += 1) {
      CuratorFramework client = connect(arguments[0]);
      clients.add(client);
      sessions.add(sessionOf(client));
      client.create().creatingParentsIfNeeded().withMode(CreateMode.EPHEMERAL)
          .forPath("/curator/owned/" + number);
      latches.add(new LeaderLatch(client, "/curator/latch"));
      latches.get(number).start();
    }
    CuratorFramework reader = clients.get(0);
    reader.create().forPath("/curator/count", bytes(0));
    reader.create().forPath("/curator/added");
    CuratorCache cache = CuratorCache.build(reader, "/curator/added");
    cache.start();

    ExecutorService threads = Executors.newCachedThreadPool();
    List<Future<Integer>> working = new ArrayList<>();
    for (CuratorFramework client : clients) working.add(threads.submit(() -> takeTurns(client)));
    threads.shutdown();
    System.out.println("ready");
    while (System.in.read() >= 0) continue;
    isOver = true;
    int turns = 0;
    for (Future<Integer> one : working) turns += one.get();

    reader.sync().forPath("/");
    check(turns > 0 && count(reader) == turns, count(reader) + " of " + turns);
    check(reader.getChildren().forPath("/curator/added").size() == turns, "a znode of each turn");
    int cached = turns + 1;
    until(() -> cache.size() == cached, cache.size() + " znodes in the cache, not " + cached);
    for (int turn = 1; turn <= turns; turn += 1) {
      check(cache.get("/curator/added/" + turn).isPresent(), turn + " is in the cache");
    }
    until(() -> latches.stream().filter(LeaderLatch::hasLeadership).count() == 1, "there is one leader");
    for (int number = 0; number < clients.size(); number += 1) {
      check(sessionOf(clients.get(number)) == sessions.get(number), "the session is the same");
      long owner = reader.checkExists().forPath("/curator/owned/" + number).getEphemeralOwner();
      check(owner == sessions.get(number), "the ephemeral belongs to the same session");
    }
    check(lost.get() == 0, lost + " sessions were lost");
    System.out.println(turns + " turns with the mutex, " + suspended + " connections lost");

    for (int number = 2; number > 0; number -= 1) clients.get(number).close();
    reader.sync().forPath("/");
    check(reader.getChildren().forPath("/curator/owned").size() == 1, "ephemerals are deleted with their sessions");
    until(latches.get(0)::hasLeadership, "the last client becomes leader");
    cache.close();
    reader.close();
    System.out.println("done");
    System.exit(0);
  }
}
