// Every queue operation of openstack4j, logged in by password.

import com.huawei.openstack4j.api.types.ServiceType;
import com.huawei.openstack4j.core.transport.Config;
import com.huawei.openstack4j.model.common.Identifier;
import com.huawei.openstack4j.openstack.OSFactory;
import com.huawei.openstack4j.openstack.identity.internal.OverridableEndpointURLResolver;
import com.huawei.openstack4j.openstack.message.queue.constant.ConsumeStatus;
import com.huawei.openstack4j.openstack.message.queue.domain.QueueMessage;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

public class Openstack4j {
  public static void main(String[] args) {
    var resolver = new OverridableEndpointURLResolver();
    resolver.addOverrideEndpoint(ServiceType.MessageQueue, System.getenv("DMS_URL") + "/v1.0/%(project_id)s");
    var domain = Identifier.byName("default");
    var dms = OSFactory.builderV3()
        .withConfig(Config.newConfig().withEndpointURLResolver(resolver))
        .endpoint(System.getenv("OS_AUTH_URL"))
        .credentials("admin", System.getenv("OS_PASSWORD"), domain)
        .scopeToProject(Identifier.byName("default"), domain)
        .authenticate()
        .messageQueue();
    var queue = dms.queue().create("openstack4j", "text").getId();
    var group = dms.consumerGroups().create(queue, "workers").getId();

    check("shows and lists a queue, and the quota", () -> {
      var shown = dms.queue().get(queue);
      equal(List.of(shown.getName(), shown.getDescription()), List.of("openstack4j", "text"));
      equal(shown.getReservation(), 4320);
      equal(dms.queue().list().stream().filter(each -> each.getId().equals(queue)).count(), 1L);
      equal(dms.quotas().get().get(0).getQuota(), 30);
    });

    check("produces, consumes, and confirms from a map, in any order", () -> {
      var attributes = new HashMap<String, Object>(Map.of("a", "b"));
      var messages = List.of(new QueueMessage("one", attributes), new QueueMessage(Map.of("n", 2), null));
      equal(dms.messages().produce(queue, messages).isSuccess(), true);
      var consumed = new ArrayList<>(dms.messages().consume(queue, group, 10, 60));
      if (consumed.size() < 2) consumed.addAll(dms.messages().consume(queue, group, 10, 60));
      equal(consumed.stream().map(each -> each.getMessage().getBody()).toList(), List.of("one", Map.of("n", 2)));
      equal(consumed.get(0).getMessage().getAttributes(), attributes);
      var statuses = new LinkedHashMap<String, ConsumeStatus>();
      for (int index : new int[] {1, 0}) statuses.put(consumed.get(index).getHandler(), ConsumeStatus.SUCCESS);
      var result = dms.messages().confirmConsuming(queue, group, statuses);
      equal(List.of(result.getSuccess(), result.getFail()), List.of(2, 0));
      equal(dms.messages().consume(queue, group, 10, 1), List.of());
      equal(dms.consumerGroups().list(queue).get(0).getConsumedMessages(), 2);
    });

    check("deletes the group and the queue", () -> {
      equal(dms.consumerGroups().delete(queue, group).isSuccess(), true);
      equal(dms.consumerGroups().list(queue), List.of());
      equal(dms.queue().delete(queue).isSuccess(), true);
      equal(dms.queue().delete(queue).getCode(), 404);
    });
  }

  static void check(String name, Runnable body) {
    try {
      body.run();
      System.out.println("ok - " + name);
    } catch (RuntimeException error) {
      System.out.println("not ok - " + name);
      error.printStackTrace(System.out);
    }
  }

  static void equal(Object actual, Object expected) {
    if (!expected.equals(actual)) throw new IllegalStateException(actual + ", not " + expected);
  }
}
