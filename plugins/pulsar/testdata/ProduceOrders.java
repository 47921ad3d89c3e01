// SPDX-License-Identifier: Apache-2.0

import java.util.List;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.Schema;

/** Usage: URL PREFIX. Publishes one order to PREFIXAVRO and one to PREFIXJSON. */
public class ProduceOrders {
    public enum State { NEW, PAID }

    public static class Order {
        public String id = "java";
        public String note;
        public int qty = 2;
        public Long cents = 300L;
        public State state = State.PAID;
        public List<String> tags = List.of("a");
    }

    public static void main(String[] args) throws Exception {
        try (var client = PulsarClient.builder().serviceUrl(args[0]).build()) {
            for (var schema : List.of(Schema.AVRO(Order.class), Schema.JSON(Order.class))) {
                client.newProducer(schema).topic(args[1] + schema.getSchemaInfo().getType()).create().send(new Order());
            }
        }
    }
}
