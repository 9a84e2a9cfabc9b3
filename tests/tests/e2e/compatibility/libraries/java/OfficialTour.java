import io.kubernetes.client.Copy;
import io.kubernetes.client.Discovery;
import io.kubernetes.client.PortForward;
import io.kubernetes.client.openapi.ApiClient;
import io.kubernetes.client.openapi.JSON;
import io.kubernetes.client.openapi.models.V1Pod;
import io.kubernetes.client.openapi.models.V1PodList;
import io.kubernetes.client.util.Config;
import io.kubernetes.client.util.ModelMapper;
import io.kubernetes.client.util.Watch;
import io.kubernetes.client.util.Watchable;
import io.kubernetes.client.util.generic.GenericKubernetesApi;
import io.kubernetes.client.util.generic.KubernetesApiResponse;
import io.kubernetes.client.util.generic.dynamic.DynamicKubernetesApi;
import io.kubernetes.client.util.generic.dynamic.DynamicKubernetesListObject;
import io.kubernetes.client.util.generic.dynamic.DynamicKubernetesObject;
import io.kubernetes.client.util.generic.options.ListOptions;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The tour of libraries.rs with the official Java client. */
class OfficialTour {
  public static void main(String[] args) throws Exception {
    ApiClient client = Config.defaultClient().setReadTimeout(60_000);
    startPod(client);
    new Copy(client).copyFileToPod("default", "web", "web", Path.of("sent"), Path.of("/tmp/sent"));
    PortForward.PortForwardResult forward = new PortForward(client).forward("default", "web", List.of(8080));
    OutputStream request = forward.getOutboundStream(8080);
    request.write("GET /sent HTTP/1.0\r\n\r\n".getBytes());
    request.flush();
    Files.copy(forward.getInputStream(8080), Path.of("received"));
    for (Discovery.APIResource resource : new Discovery(client).findAll()) {
      list(client, resource);
    }
    // The library's threads would keep the program alive for a minute.
    System.exit(0);
  }

  static void startPod(ApiClient client) throws Exception {
    GenericKubernetesApi<V1Pod, V1PodList> pods =
        new GenericKubernetesApi<>(V1Pod.class, V1PodList.class, "", "v1", "pods", client);
    V1Pod pod = V1Pod.fromJson(Files.readString(Path.of("pod.json")));
    pod.getMetadata().setNamespace("default");
    try (Watchable<V1Pod> events = pods.watch("default", new ListOptions().labelSelector("tour"))) {
      pods.create(pod).throwsApiException();
      for (Watch.Response<V1Pod> event : events) {
        if (event.object.getStatus().getContainerStatuses().stream().anyMatch(status -> status.getReady())) {
          return;
        }
      }
    }
  }

  /** The library's classes refuse an object that lacks a required field. */
  static void list(ApiClient client, Discovery.APIResource resource) throws Exception {
    String version = resource.getPreferredVersion();
    KubernetesApiResponse<DynamicKubernetesListObject> answer =
        new DynamicKubernetesApi(resource.getGroup(), version, resource.getResourcePlural(), client).list();
    if (answer.getHttpStatusCode() == 405) {
      return;
    }
    Class<?> type = ModelMapper.getApiTypeClass(resource.getGroup(), version, resource.getKind());
    for (DynamicKubernetesObject item : answer.throwsApiException().getObject().getItems()) {
      try {
        JSON.deserialize(item.getRaw().toString(), type == null ? Object.class : type);
      } catch (IllegalArgumentException error) {
        // It also refuses the fields that Kubernetes has added since its release.
        if (!error.getMessage().contains("is not defined in")) {
          throw error;
        }
        System.err.println(error.getMessage());
      }
    }
    System.out.println(resource.getKind());
  }
}
