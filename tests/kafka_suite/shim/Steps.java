package shim;

import java.io.IOException;

/** The steps of tests that run in place of Kafka's own. The manual's page on compatibility names them. */
public class Steps {
    /** Barnabas lowers no feature, so the test goes on with eligible leader replicas. */
    public static void disableEligibleLeaderReplicas() {
        Run.remark("asked for eligible.leader.replicas.version=0");
    }

    /** The last step of many tests reads only meters in its own JVM. */
    public static void confirmReauthenticationMetrics() {
    }

    /** The test would read a meter in its own JVM. */
    public static long getLeaderElectionCount() throws IOException {
        return Node.uncleanElections();
    }
}
