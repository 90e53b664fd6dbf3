// ZooKeeper's Java client at servers that require SASL. Its JAAS file has the sections Client, Eve and Wrong.
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher.Event.EventType;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;

public class SaslProgram {
  static final byte[] DATA = {1};

  record Client(ZooKeeper zk, BlockingQueue<WatchedEvent> events) {
    static Client of(String servers, String section) throws Exception {
      ZKClientConfig config = new ZKClientConfig();
      if (section == null) config.setProperty(ZKClientConfig.ENABLE_CLIENT_SASL_KEY, "false");
      else config.setProperty(ZKClientConfig.LOGIN_CONTEXT_NAME_KEY, section);
      BlockingQueue<WatchedEvent> events = new LinkedBlockingQueue<>();
      return new Client(new ZooKeeper(servers, 20_000, events::add, config), events);
    }

    void await(KeeperState state, EventType type) throws Exception {
      for (;;) {
        WatchedEvent event = events.poll(30, TimeUnit.SECONDS);
        check(event != null, "expected " + state + " " + type);
        if (event.getState() == state && event.getType() == type) return;
      }
    }
  }

  static void check(boolean holds, String what) {
    if (!holds) throw new AssertionError(what);
  }

  static KeeperException.Code refusalOfSet(Client client, String path) throws Exception {
    try {
      client.zk.setData(path, DATA, -1);
    } catch (KeeperException error) {
      return error.code();
    }
    throw new AssertionError("the write has succeeded");
  }

  public static void main(String[] arguments) throws Exception {
    String servers = arguments[0];
    Client ann = Client.of(servers, "Client");
    ann.await(KeeperState.SaslAuthenticated, EventType.None);
    ann.zk.create("/java", DATA, Ids.CREATOR_ALL_ACL, CreateMode.EPHEMERAL);
    ann.zk.create("/java-open", DATA, Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
    var id = ann.zk.getACL("/java", null).get(0).getId();
    check(List.of("sasl", "ann").equals(List.of(id.getScheme(), id.getId())), "the ACL has " + id);

    // Its session, its identity and its watch survive a new connection.
    ann.zk.getData("/java", true, null);
    ann.zk.getTestable().closeSocket();
    ann.await(KeeperState.SaslAuthenticated, EventType.None);
    check(ann.zk.setData("/java", DATA, 0).getEphemeralOwner() == ann.zk.getSessionId(), "owner");
    ann.await(KeeperState.SyncConnected, EventType.NodeDataChanged);

    check(refusalOfSet(Client.of(servers, "Eve"), "/java") == KeeperException.Code.NOAUTH, "eve");
    System.out.println("wrong: " + refusalOfSet(Client.of(servers, "Wrong"), "/java-open"));
    System.out.println("none: " + refusalOfSet(Client.of(servers, null), "/java-open"));
    check(ann.zk.exists("/java-open", false).getVersion() == 0, "a stranger has written");
    System.out.println("done");
    System.exit(0);
  }
}
