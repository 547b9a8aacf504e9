import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Supplier;

/** Writes numbers and watches them, while one client holds a lock and another waits for it. */
public class Main {
  public static void main(String[] arguments) throws IOException {
    Client client = connect(arguments[0]);
    Client rival = connect(arguments[0]);
    WatchOption all = WatchOption.builder().isPrefix(true).withRevision(1).build();
    client.getWatchClient().watch(bytes("numbers/"), all,
        response -> response.getEvents().forEach(it -> note("events", it.getKeyValue().getValue())),
        Throwable::printStackTrace);
    ByteSequence held = lock(client, "first");
    new Thread(() -> lock(rival, "second")).start();
    for (int number = 1; !Files.exists(Path.of("stop")); number++) {
      ByteSequence key = bytes("numbers/" + number);
      Cmp isNew = new Cmp(key, Cmp.Op.EQUAL, CmpTarget.version(0));
      Op put = Op.put(key, bytes(number), PutOption.DEFAULT);
      retry(() -> client.getKVClient().txn().If(isNew).Then(put).commit());
      note("acknowledged", number);
      pause();
    }
    note("holders", "first releases");
    retry(() -> client.getLockClient().unlock(held));
    Files.delete(Path.of("stop"));
  }

  static Client connect(String endpoints) throws IOException {
    return Client.builder().endpoints(endpoints.split(",")).user(bytes("app")).password(bytes("secret"))
        .sslContext(it -> it.trustManager(new File("ca.crt"))).build();
  }

  static ByteSequence lock(Client client, String name) {
    long lease = retry(() -> client.getLeaseClient().grant(60)).getID();
    client.getLeaseClient().keepAlive(lease, Observers.observer(it -> {}));
    ByteSequence key = retry(() -> client.getLockClient().lock(bytes("job"), lease)).getKey();
    note("holders", name + " holds");
    return key;
  }

  static <T> T retry(Supplier<CompletableFuture<T>> action) {
    while (true) {
      try {
        return action.get().join();
      } catch (CompletionException error) {
        System.out.println(error);
        pause();
      }
    }
  }

  static void pause() {
    java.util.concurrent.locks.LockSupport.parkNanos(50_000_000);
  }

  static ByteSequence bytes(Object text) {
    return ByteSequence.from(text.toString(), UTF_8);
  }

  static void note(String name, Object line) {
    try {
      Files.writeString(Path.of(name + ".log"), line + "\n", CREATE, APPEND);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
