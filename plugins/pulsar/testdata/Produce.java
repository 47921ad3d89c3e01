// SPDX-License-Identifier: Apache-2.0

import java.net.URLDecoder;
import org.apache.pulsar.client.api.HashingScheme;
import org.apache.pulsar.client.api.PulsarClient;

/** Usage: URL PREFIX KEY... Publishes each URL-encoded key to PREFIXjava and PREFIXmurmur3. */
public class Produce {
    public static void main(String[] args) throws Exception {
        try (var client = PulsarClient.builder().serviceUrl(args[0]).build()) {
            var byDefault = client.newProducer().topic(args[1] + "java").create();
            var murmur = client.newProducer().topic(args[1] + "murmur3").hashingScheme(HashingScheme.Murmur3_32Hash).create();
            for (int i = 2; i < args.length; i++) {
                for (var producer : java.util.List.of(byDefault, murmur)) {
                    producer.newMessage().key(URLDecoder.decode(args[i], "UTF-8")).orderingKey("o".getBytes()).value("x".getBytes()).send();
                }
            }
        }
    }
}
