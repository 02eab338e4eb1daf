import com.google.gson.Gson;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.avro.NameValidator;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** Reads a JSON file with a list of pairs of schemas, and says what Avro's library makes of each. */
public class AvroJudge {
    public static void main(String[] arguments) throws Exception {
        List<Map<String, Object>> verdicts = new ArrayList<>();
        for (String[] pair : new Gson().fromJson(Files.readString(Path.of(arguments[0])), String[][].class)) {
            Map<String, Object> verdict = new TreeMap<>();
            try {
                Schema first = parse(pair[0]);
                verdict.put("text", first.toString());
                verdict.put("reads", reads(first, parse(pair[1])));
            } catch (RuntimeException error) {
                verdict.put("error", error.toString());
            }
            verdicts.add(verdict);
        }
        System.out.write(new Gson().toJson(Map.of("verdicts", verdicts)).getBytes("UTF-8"));
        System.out.flush();
    }

    /** With the settings that Confluent's registry uses for new schemas. */
    static Schema parse(String text) {
        return new Schema.Parser(NameValidator.STRICT_VALIDATOR).setValidateDefaults(true).parse(text);
    }

    static boolean reads(Schema reader, Schema writer) {
        try {
            var result = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult();
            return result.getIncompatibilities().isEmpty();
        } catch (RuntimeException error) {
            return false;
        }
    }
}
