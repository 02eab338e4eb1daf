// Makes the table of Java's answers. In this folder: java Answers.java > answers.tsv
import java.nio.file.*;
import java.text.SimpleDateFormat;
import java.time.*;
import java.time.format.DateTimeFormatter;
import java.util.*;
import java.util.regex.*;

class Answers {
    static final String[] TEXTS = {
        "", "abc", "axb", "ABC", "aB", "aa", "a.b", "a b", "12", "_-", "]^&[", "a\n", "a\r\n", "a\rb\nc", "\t\013\033",
        "\u00e9", "\u00c9", "\u0663", "\u00a0\u2028", "\u212a", "\u00df", "\ud83d\ude00"
    };

    static void row(Object... cells) {
        System.out.println(String.join("\t", Arrays.stream(cells).map(String::valueOf).toList()));
    }

    public static void main(String[] arguments) throws Exception {
        Locale.setDefault(Locale.US);
        for (var text : TEXTS) row("text", "0x" + HexFormat.of().formatHex(text.getBytes("UTF-8")));
        for (var pattern : Files.readAllLines(Path.of("patterns.txt"))) {
            var spans = new StringJoiner(" ");
            try {
                for (var text : TEXTS) {
                    var found = Pattern.compile(pattern).matcher(text);
                    spans.add(!found.find() ? "-"
                        : text.codePointCount(0, found.start()) + ":" + text.codePointCount(0, found.end()));
                }
            } catch (PatternSyntaxException error) {
                spans.add("refused");
            }
            row("regex", pattern, spans);
        }
        for (var number : "0 -0 .001 .00099 1e-5 9999999 1e7 -10485760 1e16 1.5e300 NaN -Infinity".split(" "))
            row("double", number, Double.parseDouble(number));
        String[] dates = {
            "yyyy-MM-dd'T'HH:mm:ss.SSSXXX", "yyyyMMddHHmmssXX", "EEE, d MMM yyyy h:mm a z", "yyyy DDD kk Z",
            "EEEE MMMM d ''yy G K a X", "YYYY-ww-EEE HH"
        };
        for (var pattern : dates)
            for (var zone : List.of("UTC", "Europe/Paris", "America/Los_Angeles"))
                for (long millis : new long[] {1609459199007L, 1720094645120L}) {
                    var simple = new SimpleDateFormat(pattern);
                    simple.setTimeZone(TimeZone.getTimeZone(zone));
                    var text = simple.format(millis);
                    simple.setTimeZone(TimeZone.getTimeZone("UTC"));
                    row("date", pattern, zone, millis, text, simple.parse(text).getTime(),
                        DateTimeFormatter.ofPattern(pattern).format(Instant.ofEpochMilli(millis).atZone(ZoneId.of(zone))));
                }
    }
}
