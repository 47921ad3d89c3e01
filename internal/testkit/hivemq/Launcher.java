// SPDX-License-Identifier: Apache-2.0

import com.hivemq.embedded.EmbeddedHiveMQ;
import java.nio.file.Files;
import java.nio.file.Path;

/** Runs HiveMQ with the config.xml in the given directory until standard input closes. */
public class Launcher {
    public static void main(String[] args) {
        try {
            Path dir = Path.of(args[0]);
            EmbeddedHiveMQ.builder()
                    .withConfigurationFolder(dir)
                    .withDataFolder(Files.createDirectory(dir.resolve("data")))
                    .withExtensionsFolder(Files.createDirectory(dir.resolve("extensions")))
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
}
