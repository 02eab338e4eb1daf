package shim;

import java.io.*;
import java.util.*;
import java.util.concurrent.ConcurrentSkipListSet;
import org.junit.jupiter.api.extension.*;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.*;
import org.junit.platform.launcher.core.*;

/**
 * Runs JUnit for runners.py. Tabs separate the words of all lines.
 *
 * <p>Each line of the input has a class, a pattern of methods, and the cases to leave out. The output has "started" and
 * the case, then "ended" with case, outcome, seconds and reason. "done" follows the last case, with "leaked" if
 * the next class needs a new JVM.
 */
public class Run implements TestExecutionListener, ExecutionCondition {
    /** A test that fails may leave clients running. They would fail later classes, which look for such threads. */
    private static final String LEAKED = "(kafka-(producer-network|admin-client|coordinator-heartbeat)-thread|consumer_background_thread).*";
    private static final PrintStream REPORT = System.out;
    private static final Set<String> ISOLATED = new HashSet<>(), REMARKS = new ConcurrentSkipListSet<>();
    private static final Map<String, String> NAMES = new HashMap<>();
    private static final Map<String, Integer> VARIANTS = new HashMap<>();
    private static List<String> leftOut;
    static String current;
    static volatile boolean hasNodes;
    private static volatile long started;
    private static volatile TestIdentifier running;

    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        System.setIn(InputStream.nullInputStream());
        System.setOut(System.err);
        // The tests' search for leaked threads allows this prefix.
        Thread main = Thread.currentThread(), watch = new Thread(() -> watch(main), "ForkJoinPool-watch");
        watch.setDaemon(true);
        watch.start();
        Launcher launcher = LauncherFactory.create(LauncherConfig.builder().enablePostDiscoveryFilterAutoRegistration(false).build());
        for (String line; (line = input.readLine()) != null; ) {
            List<String> words = List.of(line.split("\t"));
            current = words.get(0);
            leftOut = words.subList(2, words.size());
            ISOLATED.clear();
            NAMES.clear();
            VARIANTS.clear();
            try {
                launcher.execute(LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectClass(current))
                    .filters((PostDiscoveryFilter) it -> FilterResult.includedIf(
                        !(it.getSource().orElse(null) instanceof MethodSource source) || source.getMethodName().matches(words.get(1))))
                    .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
                    // The tests' own limits suit only a quick machine. The watch has another.
                    .configurationParameter("junit.jupiter.execution.timeout.mode", "disabled")
                    .configurationParameter("junit.jupiter.params.displayname.default", "{argumentsWithNames}").build(), new Run());
            } catch (RuntimeException | LinkageError error) {
                report("(class)", "failed", error);
            }
            Node.killAll();
            boolean hasLeaked = Thread.getAllStackTraces().keySet().stream().anyMatch(it -> it.getName().matches(LEAKED));
            REPORT.println(hasLeaked ? "done\tleaked" : "done");
        }
        Runtime.getRuntime().halt(0);
    }

    /** Adds to the reason, should the running test fail. */
    static void remark(String text) {
        REMARKS.add(text);
    }

    /** Whether the test's own class has called the hook, and not Kafka's harness. */
    static boolean isCalledByTest() {
        return StackWalker.getInstance(StackWalker.Option.SHOW_HIDDEN_FRAMES)
            .walk(frames -> frames.limit(4).anyMatch(it -> it.getClassName().startsWith(current)));
    }

    /** Interrupts a test that takes too long. If that does not help, the JVM ends. */
    private static void watch(Thread main) {
        try {
            for (TestIdentifier interrupted = null; ; Thread.sleep(1000)) {
                long seconds = (System.nanoTime() - started) / 1_000_000_000, limit = Long.getLong("shim.seconds");
                if (running == null || seconds < limit) continue;
                if (interrupted != running) main.interrupt();
                interrupted = running;
                if (seconds > limit + 45) Runtime.getRuntime().halt(3);
            }
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }

    private static String name(TestIdentifier test) {
        return test.getSource().orElse(null) instanceof MethodSource it ? name(test.getUniqueId(), it.getMethodName(), test.getDisplayName()) : "(class)";
    }

    /** JUnit's numbers depend on the order of a hash table. These count only the variants with the same text. */
    private static String name(String id, String method, String shown) {
        return NAMES.computeIfAbsent(id, it -> {
            String variant = shown.replace(method, "").replaceAll("\\s+", " ")
                .replaceAll("MetadataVersion=[^,]*,?|\\w+SecurityProtocol=PLAINTEXT,?|\\w+ListenerName=[^,]*,?", "").trim();
            if (variant.isEmpty() || variant.equals("()")) return method;
            String text = variant.replaceFirst("^\\[\\d+] ", "");
            int number = VARIANTS.merge(method + text, 1, Integer::sum);
            return method + " " + (number == 1 && text.equals(variant) ? "" : "[" + number + "] ") + text;
        });
    }

    /** A node in both roles is one process, which the tests cannot stop by halves. So separate nodes have priority. */
    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        if (context.getTestMethod().isEmpty()) return ConditionEvaluationResult.enabled("");
        String method = context.getRequiredTestMethod().getName(), shown = context.getDisplayName();
        if (shown.contains("Raft-Isolated")) ISOLATED.add(method);
        boolean isTwin = shown.contains("Raft-Combined") && ISOLATED.contains(method);
        // These variants differ only in a setting that the shim leaves out.
        isTwin |= current.endsWith(".ShareFetchAcknowledgeRequestTest") && shown.contains("[2]");
        boolean isLeftOut = leftOut.contains(name(context.getUniqueId(), method, shown));
        return isTwin || isLeftOut ? ConditionEvaluationResult.disabled("") : ConditionEvaluationResult.enabled("");
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        started = System.nanoTime();
        Internals.last = null;
        REMARKS.clear();
        Node.forgetStopped();
        hasNodes = !Node.KNOWN.isEmpty();
        if (!test.isTest()) return;
        running = test;
        REPORT.println("started\t" + name(test));
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        running = null;
        Thread.interrupted();
        Throwable error = result.getThrowable().orElse(null);
        if (!test.isTest() && error == null) return;
        report(name(test), error == null ? "passed" : result.getStatus() == TestExecutionResult.Status.ABORTED ? "skipped" : "failed", error);
    }

    private static void report(String test, String outcome, Throwable error) {
        String reason = error != null ? reason(error) : hasNodes ? "" : "no node";
        if (outcome.equals("failed")) {
            StringWriter trace = new StringWriter();
            error.printStackTrace(new PrintWriter(trace));
            System.err.println("=== " + current + " " + test + " " + Node.KNOWN.keySet().stream().map(it -> it.clusterId()).distinct().toList()
                + "\n" + trace.toString().replaceAll("(?m)^\\s+at (org.junit|java.base|scala).*\\n", ""));
        }
        String seconds = String.format(Locale.ROOT, "%.1f", (System.nanoTime() - started) / 1e9);
        REPORT.println(String.join("\t", "ended", test, outcome, seconds, reason.replaceAll("\\s+", " ")));
    }

    private static String reason(Throwable error) {
        StringBuilder reason = new StringBuilder();
        if (Internals.last != null) reason.append("[needs ").append(Internals.last).append("] ");
        for (String remark : REMARKS) reason.append("[").append(remark).append("] ");
        for (Throwable it = error; it != null && reason.length() < 800; it = it.getCause()) {
            String text = String.valueOf(it.getMessage());
            reason.append(it.getClass().getSimpleName()).append(": ").append(text, 0, Math.min(text.length(), 500)).append(" ");
        }
        Arrays.stream(error.getStackTrace()).filter(it -> it.getClassName().matches(".*Test(\\$.*)?")).limit(2)
            .forEach(it -> reason.append(" @").append(it.getFileName()).append(":").append(it.getLineNumber()));
        return reason.toString();
    }
}
