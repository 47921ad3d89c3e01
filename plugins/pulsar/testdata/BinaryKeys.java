// SPDX-License-Identifier: Apache-2.0

import org.apache.pulsar.client.api.PulsarClient;

/** Usage: URL PREFIX. Publishes two messages with a binary key to each of PREFIXbatched and PREFIXsingle. */
public class BinaryKeys {
    public static void main(String[] args) throws Exception {
        try (var client = PulsarClient.builder().serviceUrl(args[0]).build()) {
            for (var name : java.util.List.of("batched", "single")) {
                var producer = client.newProducer().topic(args[1] + name).enableBatching(name.equals("batched"))
                        .batchingMaxPublishDelay(10, java.util.concurrent.TimeUnit.SECONDS).create();
                for (int i = 0; i < 2; i++) {
                    producer.newMessage().keyBytes(new byte[] {0, 1, -1}).value("x".getBytes()).sendAsync();
                }
                producer.flush();
            }
        }
    }
}
