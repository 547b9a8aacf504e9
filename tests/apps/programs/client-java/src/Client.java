import io.kubernetes.client.Copy;
import io.kubernetes.client.Exec;
import io.kubernetes.client.PortForward;
import io.kubernetes.client.custom.V1Patch;
import io.kubernetes.client.openapi.models.V1ConfigMap;
import io.kubernetes.client.openapi.models.V1ConfigMapList;
import io.kubernetes.client.openapi.models.V1Node;
import io.kubernetes.client.openapi.models.V1NodeList;
import io.kubernetes.client.util.Config;
import io.kubernetes.client.util.generic.GenericKubernetesApi;
import io.kubernetes.client.util.generic.options.ListOptions;
import io.kubernetes.client.util.generic.options.PatchOptions;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

public class Client {
    public static void main(String[] paths) throws Exception {
        for (var path : paths) {
            var nodes = new GenericKubernetesApi<>(V1Node.class, V1NodeList.class, "", "v1", "nodes", Config.fromConfig(path))
                .list().throwsApiException().getObject().getItems();
            System.out.println("nodes " + String.join(" ", nodes.stream().map(it -> it.getMetadata().getName()).toList()));
        }

        var client = Config.fromConfig(paths[0]).setReadTimeout(0);
        var maps = new GenericKubernetesApi<>(V1ConfigMap.class, V1ConfigMapList.class, "", "v1", "configmaps", client);
        var since = new ListOptions();
        since.setResourceVersion(maps.list("default").getObject().getMetadata().getResourceVersion());
        var manager = new PatchOptions();
        manager.setFieldManager("client");
        try (var events = maps.watch("default", since)) {
            for (var value : List.of("1", "2")) {
                var note = "{apiVersion: v1, kind: ConfigMap, metadata: {name: note}, data: {value: '" + value + "'}}";
                maps.patch("default", "note", V1Patch.PATCH_FORMAT_APPLY_YAML, new V1Patch(note), manager).throwsApiException();
                var event = events.next();
                System.out.println(event.type + " " + event.object.getData().get("value"));
            }
        }

        var pod = System.getenv("POD");
        var process = new Exec(client).exec("default", pod, new String[] {"sh", "-c", "printf out; printf err >&2; exit 3"}, false);
        var stdout = process.getInputStream();
        var stderr = process.getErrorStream();
        System.out.println("exec " + new String(stdout.readNBytes(3)) + " " + new String(stderr.readNBytes(3)) + " " + process.waitFor());

        var sent = Files.readAllBytes(Path.of("sent"));
        var upload = new Exec(client).exec("default", pod, new String[] {"sh", "-c", "head -c " + sent.length + " > copy"}, true);
        upload.getOutputStream().write(sent);
        upload.waitFor();
        new Copy(client).copyFileFromPod("default", pod, "web", "/tmp/copy", Path.of("received"));

        var forwarded = new PortForward(client).forward("default", pod, List.of(8080));
        var response = forwarded.getInputStream(8080);
        forwarded.getOutboundStream(8080).write("GET / HTTP/1.0\r\n\r\n".getBytes());
        System.out.println("forward " + new String(response.readAllBytes()).lines().toList().getLast());
        System.exit(0);
    }
}
