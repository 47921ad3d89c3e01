// SPDX-License-Identifier: Apache-2.0

import com.hivemq.embedded.EmbeddedExtension;
import com.hivemq.embedded.EmbeddedHiveMQ;
import com.hivemq.extension.sdk.api.ExtensionMain;
import com.hivemq.extension.sdk.api.auth.PublishAuthorizer;
import com.hivemq.extension.sdk.api.parameter.ExtensionStartInput;
import com.hivemq.extension.sdk.api.parameter.ExtensionStartOutput;
import com.hivemq.extension.sdk.api.parameter.ExtensionStopInput;
import com.hivemq.extension.sdk.api.parameter.ExtensionStopOutput;
import com.hivemq.extension.sdk.api.services.Services;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * Runs HiveMQ until standard input closes. The first argument is the directory of config.xml. Any
 * others are topics to which nobody may publish.
 */
public class Launcher {
    public static void main(String[] args) {
        try {
            Path dir = Path.of(args[0]);
            List<String> forbidden = List.of(args).subList(1, args.length);
            EmbeddedHiveMQ.builder()
                    .withConfigurationFolder(dir)
                    .withDataFolder(Files.createDirectory(dir.resolve("data")))
                    .withExtensionsFolder(Files.createDirectory(dir.resolve("extensions")))
                    .withEmbeddedExtension(forbidden.isEmpty() ? null : new Authorizer(forbidden).extension())
                    .build()
                    .start()
                    .join();
            System.out.println("HiveMQ is ready");
            System.in.read();
        } catch (Exception e) {
            e.printStackTrace();
        } finally {
            Runtime.getRuntime().halt(0);
        }
    }

    /** Refuses publishes to the forbidden topics, and allows all others. */
    public record Authorizer(List<String> forbidden) implements ExtensionMain {
        EmbeddedExtension extension() {
            return EmbeddedExtension.builder()
                    .withId("authorizer")
                    .withName("Authorizer")
                    .withVersion("1")
                    .withExtensionMain(this)
                    .build();
        }

        @Override
        public void extensionStart(ExtensionStartInput input, ExtensionStartOutput output) {
            PublishAuthorizer authorizer = (publish, decision) -> {
                if (forbidden.contains(publish.getPublishPacket().getTopic())) {
                    decision.failAuthorization();
                } else {
                    decision.authorizeSuccessfully();
                }
            };
            Services.securityRegistry().setAuthorizerProvider(client -> authorizer);
        }

        @Override
        public void extensionStop(ExtensionStopInput input, ExtensionStopOutput output) {}
    }
}
