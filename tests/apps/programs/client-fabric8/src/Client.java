import io.fabric8.kubernetes.api.model.ConfigMap;
import io.fabric8.kubernetes.api.model.ConfigMapBuilder;
import io.fabric8.kubernetes.client.Config;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.fabric8.kubernetes.client.Watcher;
import io.fabric8.kubernetes.client.WatcherException;
import java.io.ByteArrayOutputStream;
import java.io.File;
import java.net.InetAddress;
import java.net.URI;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;

public class Client {
    static KubernetesClient open(String path) {
        return new KubernetesClientBuilder().withConfig(Config.fromKubeconfig(new File(path))).build();
    }

    public static void main(String[] paths) throws Exception {
        for (var path : paths) {
            var nodes = open(path).nodes().list().getItems();
            System.out.println("nodes " + String.join(" ", nodes.stream().map(it -> it.getMetadata().getName()).toList()));
        }

        var client = open(paths[0]);
        var maps = client.configMaps().inNamespace("default");
        var events = new LinkedBlockingQueue<String>();
        maps.withName("note").watch(new Watcher<>() {
            public void eventReceived(Action action, ConfigMap note) {
                events.add(action + " " + note.getData().get("value"));
            }

            public void onClose(WatcherException error) {
                events.add(error.toString());
            }
        });
        for (var value : List.of("1", "2")) {
            var note = new ConfigMapBuilder().withNewMetadata().withName("note").endMetadata().addToData("value", value);
            maps.resource(note.build()).serverSideApply();
            System.out.println(events.take());
        }

        var pod = client.pods().inNamespace("default").withName(System.getenv("POD"));
        var stdout = new ByteArrayOutputStream();
        var stderr = new ByteArrayOutputStream();
        int code = pod.writingOutput(stdout).writingError(stderr).exec("sh", "-c", "printf out; printf err >&2; exit 3").exitCode().get();
        System.out.println("exec " + stdout + " " + stderr + " " + code);

        if (!pod.file("/tmp/copy").upload(Path.of("sent")) || !pod.file("/tmp/copy").copy(Path.of("received").toAbsolutePath())) {
            throw new IllegalStateException("a copy has failed");
        }

        var port = pod.portForward(8080, InetAddress.getByName("127.0.0.1"), 0).getLocalPort();
        System.out.print("forward " + new String(URI.create("http://127.0.0.1:" + port).toURL().openStream().readAllBytes()));
        System.exit(0);
    }
}
