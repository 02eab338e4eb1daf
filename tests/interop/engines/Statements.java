import java.io.File;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.locks.LockSupport;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.api.TableEnvironment;

/** Runs job.sql in a Flink inside this process. The arguments are settings. */
public class Statements {
    public static void main(String[] settings) throws Exception {
        // Flink logs a complete checkpoint before it lets its tasks commit. Once the test has made the folder "held",
        // each checkpoint waits there until the test removes its entry.
        System.setErr(new PrintStream(System.err) {
            @Override
            public void println(String line) {
                super.println(line);
                String[] parts = line.split(" - Completed checkpoint ");
                if (parts.length < 2) return;
                File entry = new File("held", "chk-" + parts[1].split(" ")[0]);
                entry.mkdir();
                while (entry.exists()) LockSupport.parkNanos(20_000_000);
            }
        });
        var configuration = new Configuration();
        for (String setting : settings) configuration.setString(setting.split("=")[0], setting.split("=", 2)[1]);
        var tables = TableEnvironment.create(configuration);
        for (String statement : Files.readString(Path.of("job.sql")).strip().split(";\\s*")) {
            if (statement.startsWith("SET")) tables.getConfig().set(statement.split("'")[1], statement.split("'")[3]);
            else tables.executeSql(statement).await();
        }
    }
}
