package shim;

import java.io.File;
import java.io.IOException;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.description.type.TypeDescription;
import net.bytebuddy.dynamic.ClassFileLocator;
import net.bytebuddy.implementation.MethodDelegation;
import net.bytebuddy.pool.TypePool;

import static net.bytebuddy.matcher.ElementMatchers.*;

/** Usage: Patch FOLDER. Writes variants of some of Kafka's classes, which come first on the class path. */
public class Patch {
    private static final ClassFileLocator FILES = ClassFileLocator.ForClassLoader.ofSystemLoader();
    private static final TypePool TYPES = TypePool.Default.of(FILES);

    public static void main(String[] arguments) throws IOException {
        File folder = new File(arguments[0]);
        for (String name : new String[] {"kafka.server.BrokerServer", "kafka.server.ControllerServer",
                "kafka.server.SharedServer", "org.apache.kafka.metadata.storage.Formatter"}) sendToHooks(name, folder);
        // A stub is a subclass.
        new ByteBuddy().redefine(TYPES.describe("org.apache.kafka.raft.KafkaRaftClient").resolve(), FILES)
            .modifiers(java.lang.reflect.Modifier.PUBLIC).make(TYPES).saveIn(folder);
        replaceSteps("org.apache.kafka.server.UncleanLeaderElectionTest", folder, "disableEligibleLeaderReplicas", "getLeaderElectionCount",
            "waitForNoLeaderAndIsrHasOldLeaderId");
        replaceSteps("kafka.server.LogDirFailureTest", folder, "causeLogDirFailure");
        replaceSteps("kafka.api.PlaintextAdminIntegrationTest", folder, "disableEligibleLeaderReplicas");
        replaceSteps("kafka.api.EndToEndAuthorizationTest", folder, "confirmReauthenticationMetrics");
        replaceSteps("kafka.server.ControllerMutationQuotaTest", folder, "waitUserQuota");
        replaceSteps("kafka.api.QuotaTestClients", folder, "waitForQuotaUpdate", "throttleMetric", "exemptRequestMetric",
            "verifyThrottleTimeMetric", "verifyThrottleTimeRequestChannelMetric");
    }

    private static void sendToHooks(String name, File folder) throws IOException {
        TypeDescription type = TYPES.describe(name).resolve();
        var methods = isDeclaredBy(type).and(isPublic()).and(not(isStatic())).and(not(isBridge()))
            .and(not(nameContains("$"))).and(not(namedOneOf("logger", "logIdent", "loggerName")));
        if (name.endsWith("SharedServer")) methods = methods.and(namedOneOf("loader", "raftManager"));
        if (name.endsWith("Formatter")) methods = methods.and(named("run"));
        new ByteBuddy().rebase(type, FILES).method(methods)
            .intercept(MethodDelegation.withDefaultConfiguration().filter(named("call")).to(Hooks.class))
            .make(TYPES).saveIn(folder);
    }

    /** Sends a test's own methods to those of {@link Steps} with the same names. */
    private static void replaceSteps(String name, File folder, String... steps) throws IOException {
        var variant = new ByteBuddy().redefine(TYPES.describe(name).resolve(), FILES);
        for (String step : steps)
            variant = variant.method(named(step)).intercept(MethodDelegation.withDefaultConfiguration().filter(named(step)).to(Steps.class));
        variant.make(TYPES).saveIn(folder);
    }
}
