import io.fabric8.kubernetes.api.model.APIResource;
import io.fabric8.kubernetes.api.model.HasMetadata;
import io.fabric8.kubernetes.api.model.KubernetesResource;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.fabric8.kubernetes.client.LocalPortForward;
import io.fabric8.kubernetes.client.dsl.PodResource;
import java.io.File;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/** The tour of libraries.rs with fabric8. */
class Fabric8Tour {
  public static void main(String[] args) throws Exception {
    try (KubernetesClient client = new KubernetesClientBuilder().build()) {
      Future<?> added = client.pods().inNamespace("default").withLabel("tour").informOnCondition(pods -> !pods.isEmpty());
      PodResource pod = client.pods().inNamespace("default").load(new File("pod.json"));
      pod.create();
      added.get(60, TimeUnit.SECONDS);
      pod.waitUntilReady(60, TimeUnit.SECONDS);
      if (!pod.file("/tmp/sent").upload(Path.of("sent"))) {
        throw new IllegalStateException("the upload failed");
      }
      try (LocalPortForward forward = pod.portForward(8080)) {
        URI address = URI.create("http://127.0.0.1:" + forward.getLocalPort() + "/sent");
        Files.copy(address.toURL().openStream(), Path.of("received"));
      }
      listAll(client, "v1");
      client.getApiGroups().getGroups().forEach(group -> listAll(client, group.getPreferredVersion().getGroupVersion()));
    }
  }

  /** Uses the library's class of a kind if it has one. */
  static void listAll(KubernetesClient client, String version) {
    for (APIResource resource : client.getApiResources(version).getResources()) {
      if (!resource.getVerbs().contains("watch")) {
        continue;
      }
      String kind = resource.getKind();
      Class<? extends KubernetesResource> type =
          client.getKubernetesSerialization().getRegisteredKubernetesResource(version, kind);
      if (type == null) {
        client.genericKubernetesResources(version, kind).inAnyNamespace().list();
      } else {
        client.resources(type.asSubclass(HasMetadata.class)).inAnyNamespace().list();
      }
      System.out.println(kind);
    }
  }
}
