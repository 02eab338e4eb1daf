package shim;

import java.io.*;
import java.net.*;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import kafka.server.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.metadata.*;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.security.auth.*;
import org.apache.kafka.common.security.scram.ScramCredential;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.common.security.token.delegation.*;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.image.*;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.storage.Formatter;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.common.Feature;
import org.apache.kafka.server.common.KRaftVersion;

/** One Barnabas process, with the settings that the test gave to a Java node. */
final class Node {
    static final Map<SharedServer, Node> KNOWN = new ConcurrentHashMap<>();
    static final Map<String, Formatter> FORMATTERS = new ConcurrentHashMap<>();
    static final Set<String> FORMATTED = ConcurrentHashMap.newKeySet();
    static final ListenerName ANY = new ListenerName("ANY");
    static final Path LOGS = Path.of(System.getProperty("shim.logs", "."));
    private static final String PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required ";
    /** The builder of ControllerMutationQuotaTest changes to these while the node runs. */
    private static final String LATER_USERS = " user_ThrottledPrincipal=\"x\" user_UnboundedPrincipal=\"x\"";
    private static int nextPort = Integer.getInteger("shim.ports", 20000);

    final SharedServer shared;
    final KafkaConfig config;
    final int id;
    private final Map<String, Object> originals;
    volatile boolean brokerRuns;
    private boolean controllerRuns;
    private final Map<String, Integer> ports = new ConcurrentHashMap<>();
    private final List<ServerSocket> relays = new ArrayList<>();
    private volatile int ownPort, httpPort;
    private boolean ownLogin;
    private SocketChannel forker;
    private volatile ProcessHandle process;
    private Path log;
    private final Map<String, KRaftMetadataCache> lastViews = new ConcurrentHashMap<>();

    static Node of(SharedServer shared, boolean create) {
        return create ? KNOWN.computeIfAbsent(shared, Node::new) : KNOWN.get(shared);
    }

    private Node(SharedServer shared) {
        this.shared = shared;
        config = shared.brokerConfig();
        id = shared.nodeId();
        originals = config.originals();
    }

    static Object field(Object owner, String name) throws ReflectiveOperationException {
        var field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(owner);
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        Exception last = null;
        for (long end = System.nanoTime() + 60_000_000_000L; System.nanoTime() < end; Thread.sleep(100)) {
            try {
                if (condition.call()) return;
            } catch (IOException | UncheckedIOException | NoSuchElementException error) {
                last = error;
            }
        }
        throw new IllegalStateException("shim: waited a minute until " + what, last);
    }

    /** A port below the ephemeral range, so that no client takes it meanwhile. */
    private static synchronized int freshPort() {
        int first = Integer.getInteger("shim.ports", 20000);
        nextPort = first + (nextPort - first + 1) % 1000;
        return nextPort;
    }

    boolean hasAuthorizer() {
        return !String.valueOf(config.originals().getOrDefault("authorizer.class.name", "")).isEmpty();
    }

    int port(ListenerName listener) {
        Integer port = ports.get(listener.value());
        if (port == null) throw new org.apache.kafka.common.KafkaException("no listener " + listener);
        return port;
    }

    private List<Node> cluster() {
        return KNOWN.values().stream().filter(it -> it.shared.clusterId().equals(shared.clusterId())).toList();
    }

    Node anyBroker() {
        return brokerRuns || config.processRoles().toString().contains("broker") ? this
            : cluster().stream().filter(it -> it.brokerRuns).findFirst().orElseThrow();
    }

    void startController(ControllerServer server) throws Exception {
        // Barnabas has no lower levels. Many tests name one and do not depend on it, so they run all the same.
        var first = server.bootstrapMetadata();
        if (first.metadataVersion().featureLevel() < 30) Run.remark("asked for metadata.version " + first.metadataVersion());
        for (var feature : Feature.PRODUCTION_FEATURES) {
            short level = first.featureLevel(feature.featureName());
            if (feature != Feature.KRAFT_VERSION && level < feature.latestProduction()) Run.remark("asked for " + feature.featureName() + "=" + level);
        }
        synchronized (this) {
            bind();
            server.socketServerFirstBoundPortFuture().complete(ports.get(config.controllerListenerNames().get(0)));
            controllerRuns = true;
            launch();
        }
        await("controller " + id + " lives", () -> isAlive() && page("/health/live") != null);
    }

    void startBroker() throws Exception {
        synchronized (this) {
            if (brokerRuns) return;
            bind();
            launch();
        }
        await("broker " + id + " is ready", () -> isAlive() && page("/health/ready") != null);
        brokerRuns = true;
    }

    private boolean isAlive() throws IOException {
        if (process.isAlive()) return true;
        List<String> lines = Files.readAllLines(log);
        String last = String.join(" | ", lines.subList(Math.max(0, lines.size() - 3), lines.size()));
        if (Pattern.compile("Java class|Java code|cannot (run|load)|does not exist here").matcher(last).find()) throw new Internals("plugin: " + last);
        throw new IllegalStateException("shim: node " + id + " did not start: " + last);
    }

    private Map<String, String> given() {
        Map<String, String> given = new TreeMap<>();
        originals.forEach((name, value) -> {
            if (value != null) given.put(name, value instanceof Password it ? it.value() : value instanceof Class<?> it ? it.getName()
                : value instanceof Collection<?> it ? it.stream().map(String::valueOf).collect(Collectors.joining(",")) : value.toString());
        });
        return given;
    }

    private static List<String> items(String list) {
        return Arrays.stream(list.split(",")).map(String::trim).filter(it -> !it.isEmpty()).collect(Collectors.toList());
    }

    private void bind() throws IOException {
        for (String listener : items(given().get("listeners"))) {
            String name = listener.split(":")[0].toUpperCase();
            if (ports.containsKey(name)) continue;
            int port = Integer.parseInt(listener.substring(listener.lastIndexOf(':') + 1));
            boolean isPrebound = shared.socketFactory() != org.apache.kafka.server.ServerSocketFactory.INSTANCE;
            if (isPrebound) try (var socket = shared.socketFactory().openServerSocket(name, new InetSocketAddress("localhost", port), 50, -1)) {
                port = socket.socket().getLocalPort();
            }
            ports.put(name, port == 0 ? freshPort() : port);
        }
    }

    private String withPorts(String listeners) {
        return items(listeners).stream().map(it -> it.endsWith(":0")
            ? it.substring(0, it.length() - 1) + ports.get(it.split(":")[0].toUpperCase()) : it).collect(Collectors.joining(","));
    }

    private Map<String, String> settings() throws Exception {
        Map<String, String> all = given();
        all.put("listeners", withPorts(all.get("listeners")).replace("://:", "://localhost:"));
        all.computeIfPresent("advertised.listeners", (name, value) -> withPorts(value));
        var voters = shared.controllerQuorumVotersFuture().get(60, TimeUnit.SECONDS);
        if (!voters.isEmpty()) all.put("controller.quorum.voters", voters.entrySet().stream()
            .map(it -> it.getKey() + "@localhost:" + it.getValue().getPort()).collect(Collectors.joining(",")));
        all.put("http.listener", "127.0.0.1:" + (httpPort = freshPort()));
        all.computeIfPresent("authorizer.class.name", (name, value) -> value.isEmpty() ? null : value);
        Map<String, String> protocols = new TreeMap<>();
        config.effectiveListenerSecurityProtocolMap().forEach((name, protocol) -> protocols.put(name.value(), protocol.name));
        boolean isBroker = all.get("process.roles").contains("broker");
        // These classes of a test allow everything to ANONYMOUS, and make that the user of each connection.
        all.remove("principal.builder.class", "kafka.server.AlterCredentialsTest$TestPrincipalBuilderReturningAuthorized");
        if (all.replace("authorizer.class.name", "kafka.server.AlterCredentialsTest$TestStandardAuthorizer", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
            all.put("super.users", "User:ANONYMOUS");
        String builder = all.getOrDefault("principal.builder.class", "Default");
        boolean hasBuilder = !builder.contains("Default");
        if (hasAuthorizer()) all.merge("super.users", "User:shim", (old, own) -> old + ";" + own);
        if (isBroker) allowUnsignedTokens(all, protocols);
        // Each case would first wait a minute for its tiered topic.
        if (Run.current.endsWith(".TransactionsWithTieredStoreTest")) throw new Internals("plugin: LocalTieredStorage");
        // With these plugins, a test only checks the settings of tiered topics.
        if (all.getOrDefault("remote.log.storage.manager.class.name", "").endsWith(".NoOpRemoteStorageManager")) {
            all.keySet().removeIf(it -> it.matches("remote\\.log\\.\\w+\\.manager\\.class\\.name"));
            if ("true".equals(all.get("remote.log.storage.system.enable")))
                all.put("barnabas.remote.storage.url", "file://" + Files.createDirectories(Path.of(System.getProperty("java.io.tmpdir"), shared.clusterId())));
        }
        if (hasBuilder) imitate(builder, all, protocols, isBroker);
        if (!isBroker) return all;
        all.remove("replica.high.watermark.checkpoint.interval.ms");  // tests that raise it ask for each checkpoint
        var plain = ports.keySet().stream().filter(it -> !config.controllerListenerNames().contains(it) && "PLAINTEXT".equals(protocols.get(it))).sorted().findFirst();
        ownLogin = hasAuthorizer() || plain.isEmpty() || "SHIM".equals(all.get("inter.broker.listener.name"));
        ownPort = ownLogin ? freshPort() : ports.get(plain.get());
        if (ownLogin) {
            all.merge("listeners", ",SHIM://localhost:" + ownPort, String::concat);
            all.computeIfPresent("advertised.listeners", (name, value) -> value + ",SHIM://localhost:" + ownPort);
            needsLogin(all, protocols, "SHIM", "shim");
        }
        return all;
    }

    /** Kafka makes and accepts unsigned tokens by default. Barnabas makes none, and accepts them only when told to. */
    private void allowUnsignedTokens(Map<String, String> all, Map<String, String> protocols) {
        if ("OAUTHBEARER".equals(all.get("sasl.mechanism.inter.broker.protocol"))) useOwnListenerBetweenBrokers(all);
        for (String listener : ports.keySet()) {
            String prefix = "listener.name." + listener.toLowerCase() + ".";
            String mechanisms = all.getOrDefault(prefix + "sasl.enabled.mechanisms", all.getOrDefault("sasl.enabled.mechanisms", ""));
            if (protocols.get(listener).startsWith("SASL") && mechanisms.contains("OAUTHBEARER"))
                all.putIfAbsent(prefix + "oauthbearer.sasl.server.callback.handler.class",
                    "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler");
        }
    }

    private static void useOwnListenerBetweenBrokers(Map<String, String> all) {
        all.remove("security.inter.broker.protocol");
        all.put("inter.broker.listener.name", "SHIM");
        all.put("sasl.mechanism.inter.broker.protocol", "PLAIN");
    }

    private static void needsLogin(Map<String, String> all, Map<String, String> protocols, String listener, String user) {
        protocols.put(listener, "SASL_PLAINTEXT");
        all.put("listener.security.protocol.map", protocols.entrySet().stream().map(it -> it.getKey() + ":" + it.getValue()).collect(Collectors.joining(",")));
        String prefix = "listener.name." + listener.toLowerCase() + ".";
        all.put(prefix + "sasl.enabled.mechanisms", "PLAIN");
        all.put(prefix + "plain.sasl.jaas.config", PLAIN + "username=\"" + user + "\" password=\"x\" user_" + user + "=\"x\"" + LATER_USERS + ";");
    }

    /** A test's principal builder names users after listeners. A relay on each listener logs in under that name. */
    private void imitate(String builder, Map<String, String> all, Map<String, String> protocols, boolean isBroker) throws Exception {
        all.remove("principal.builder.class");
        List<String> listeners = new ArrayList<>(), advertised = new ArrayList<>();
        for (var listener : ports.entrySet()) {
            String name = listener.getKey(), user;
            if (!"PLAINTEXT".equals(protocols.get(name))) throw new Internals("plugin: " + builder);
            int port = listener.getValue();
            if (!config.controllerListenerNames().contains(name)) {
                advertised.add(name + "://localhost:" + port);
                Callable<String> current = () -> Utils.newInstance(builder, KafkaPrincipalBuilder.class)
                    .build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), name)).getName();
                try {
                    user = current.call();
                } catch (Exception error) {
                    throw new Internals("plugin: " + builder);
                }
                relay(port, port = freshPort(), current);
                needsLogin(all, protocols, name, user);
            }
            listeners.add(name + "://localhost:" + port);
        }
        if (cluster().stream().allMatch(it -> !it.controllerRuns || it.given().containsKey("principal.builder.class"))) {
            needsLogin(all, protocols, config.controllerListenerNames().get(0), "shim");
            all.put("sasl.mechanism.controller.protocol", "PLAIN");
        }
        all.put("listeners", String.join(",", listeners));
        if (!isBroker) return;
        all.put("advertised.listeners", String.join(",", advertised));
        useOwnListenerBetweenBrokers(all);
    }

    private interface Work { void run() throws Exception; }

    private static void inBackground(Work work) {
        Thread thread = new Thread(() -> { try { work.run(); } catch (Exception closed) { } }, "ForkJoinPool-shim");
        thread.setDaemon(true);
        thread.start();
    }

    private void relay(int from, int to, Callable<String> user) throws IOException {
        ServerSocket listener = new ServerSocket(from, 50, InetAddress.getLoopbackAddress());
        relays.add(listener);
        inBackground(() -> {
            while (true) {
                Socket client = listener.accept();
                client.setTcpNoDelay(true);
                inBackground(() -> {
                    try (client; Socket server = connect(to, user.call())) {
                        server.setSoTimeout(0);
                        inBackground(() -> { try (client) { server.getInputStream().transferTo(client.getOutputStream()); } });
                        client.getInputStream().transferTo(server.getOutputStream());
                    }
                });
            }
        });
    }

    private void launch() throws Exception {
        if (process != null && process.isAlive()) return;
        Run.hasNodes = true;
        Properties properties = new Properties();
        properties.putAll(settings());
        Files.createDirectories(LOGS);
        // Some classes have a fixed cluster id, and another JVM may run one at the same time.
        String name = shared.clusterId() + "-" + id + "-" + ProcessHandle.current().pid();
        log = LOGS.resolve(name + ".log");
        Path file = LOGS.resolve(name + ".properties");
        try (var out = Files.newOutputStream(file)) {
            properties.store(out, null);
        }
        String options = Stream.of("java.security.auth.login.config", "java.security.krb5.conf", "org.apache.kafka.sasl.oauthbearer.allowed.urls")
            .filter(it -> System.getProperty(it) != null).map(it -> "-D" + it + "=" + System.getProperty(it)).collect(Collectors.joining(" "));
        List<String> words = new ArrayList<>(List.of(log.toString(), options, file.toString()));
        Set<String> folders = new TreeSet<>(config.logDirs());
        if (!properties.containsKey("log.dirs") && !properties.containsKey("log.dir")) folders.clear();
        folders.add(config.metadataLogDir());
        folders.removeIf(it -> !FORMATTED.add(it) && !Path.of(it, "partition.metadata").toFile().exists()
            && Optional.ofNullable(new File(it).list()).map(names -> names.length > 1).orElse(false));
        if (!folders.isEmpty()) {
            for (String folder : folders) Utils.delete(new File(folder));
            words.addAll(List.of("--cluster-id=" + shared.clusterId(), "--ignore-formatted"));
            Formatter formatter = FORMATTERS.get(shared.clusterId() + "/" + id);
            if (formatter != null && properties.getProperty("process.roles").contains("controller")) {
                for (Object user : (List<?>) field(formatter, "scramArguments")) words.add("--add-scram=" + user);
                if (formatter.initialVoters().isPresent()) words.add("--initial-controllers=" + formatter.initialVoters().get());
                else if (!properties.containsKey("controller.quorum.voters")) words.add("--no-initial-controllers");
            }
        }
        forker = SocketChannel.open(UnixDomainSocketAddress.of(System.getProperty("shim.forker")));
        forker.write(ByteBuffer.wrap((String.join("\t", words) + "\n").getBytes()));
        long pid = Long.parseLong(new BufferedReader(Channels.newReader(forker, "UTF-8")).readLine());
        process = ProcessHandle.of(pid).orElseThrow();
    }

    /** A node in both roles is one process, so it ends with its broker. */
    synchronized void stop(boolean isBroker) throws Exception {
        if (!isBroker) controllerRuns = false;
        if (!isBroker && brokerRuns) return;
        brokerRuns = false;
        if (process == null) return;
        boolean wasInterrupted = Thread.interrupted();
        process.destroy();
        for (int turn = 0; turn < 1500 && process.isAlive(); turn++) Thread.sleep(20);
        if (process.isAlive()) Files.writeString(log, "SHIM: no end 30 s after SIGTERM\n", StandardOpenOption.APPEND);
        forker.close();
        for (ServerSocket relay : relays) relay.close();
        relays.clear();
        if (wasInterrupted) Thread.currentThread().interrupt();
    }

    static void forgetStopped() {
        KNOWN.values().removeIf(node -> node.cluster().stream().noneMatch(it -> it.process != null && it.process.isAlive()));
    }

    static void killAll() {
        KNOWN.values().forEach(it -> { if (it.process != null) it.process.destroyForcibly(); });
    }

    private String page(String path) throws IOException {
        try (Socket socket = new Socket("127.0.0.1", httpPort)) {
            socket.setSoTimeout(20000);
            socket.getOutputStream().write(("GET " + path + " HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n").getBytes());
            String text = new String(socket.getInputStream().readAllBytes());
            return text.startsWith("HTTP/1.1 200") ? text : null;
        }
    }

    private long gauge(String name) throws IOException {
        return Pattern.compile("(?m)^" + name + "(?:\\{.*})? (\\S+)").matcher(page("/metrics")).results()
            .mapToLong(it -> (long) Double.parseDouble(it.group(1))).min().orElseThrow();
    }

    boolean hasStopped() {
        return process != null && !process.isAlive();
    }

    long metadataOffset() throws IOException {
        return process.isAlive() ? gauge("barnabas_metadata_offset") : -1;
    }

    boolean isActiveController() throws IOException {
        return controllerRuns && gauge("barnabas_active_controller") == 1;
    }

    static long uncleanElections() throws IOException {
        long count = 0;
        for (Node node : KNOWN.values()) if (node.controllerRuns) count += node.gauge("barnabas_unclean_leader_elections_total");
        return count;
    }

    private static Socket connect(int port, String user) throws IOException {
        Socket socket = new Socket("127.0.0.1", port);
        socket.setSoTimeout(30000);
        socket.setTcpNoDelay(true);
        if (user != null) {
            exchange(socket, new SaslHandshakeRequestData().setMechanism("PLAIN"), 1);
            exchange(socket, new SaslAuthenticateRequestData().setAuthBytes(("\0" + user + "\0x").getBytes()), 1);
        }
        return socket;
    }

    private static AbstractResponse exchange(Socket socket, ApiMessage request, int version) throws IOException {
        var header = new RequestHeader(ApiKeys.forId(request.apiKey()), (short) version, "shim", 1);
        byte[] bytes = Utils.toArray(RequestUtils.serialize(header.data(), header.headerVersion(), request, (short) version));
        socket.getOutputStream().write(ByteBuffer.allocate(4 + bytes.length).putInt(bytes.length).put(bytes).array());
        var in = new DataInputStream(socket.getInputStream());
        return AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
    }

    private AbstractResponse send(ApiMessage request, int version) {
        try (Socket socket = connect(ownPort, ownLogin ? "shim" : null)) {
            return exchange(socket, request, version);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private ApiMessage ask(ApiMessage request, int version) {
        return send(request, version).data();
    }

    org.apache.kafka.raft.LeaderAndEpoch quorumLeader() {
        var request = DescribeQuorumRequest.singletonRequest(new TopicPartition("__cluster_metadata", 0));
        var quorum = ((DescribeQuorumResponseData) anyBroker().ask(request, 1)).topics().get(0).partitions().get(0);
        return new org.apache.kafka.raft.LeaderAndEpoch(quorum.errorCode() == 0 ? OptionalInt.of(quorum.leaderId()) : OptionalInt.empty(), quorum.leaderEpoch());
    }

    boolean isOffline(String directory) {
        return ((DescribeLogDirsResponseData) ask(new DescribeLogDirsRequestData(), 4)).results().stream()
            .anyMatch(it -> it.logDir().equals(directory) && it.errorCode() != 0);
    }

    List<MetadataResponseData.MetadataResponseTopic> topics(Set<String> names) {
        return List.copyOf(((MetadataResponseData) ask(new MetadataRequest.Builder(List.copyOf(names), false).build().data(), 12)).topics());
    }

    short featureLevel(String name) {
        var answer = (ApiVersionsResponseData) ask(new ApiVersionsRequestData().setClientSoftwareName("shim").setClientSoftwareVersion("1"), 4);
        var feature = answer.finalizedFeatures().find(name);
        return feature == null ? 0 : feature.maxVersionLevel();
    }

    /** What this broker answers to Metadata, for one topic or all. A stopped broker keeps its last answer. */
    KRaftMetadataCache view(String topic) {
        var view = new KRaftMetadataCache(id, () -> KRaftVersion.KRAFT_VERSION_1);
        if (!process.isAlive()) return lastViews.getOrDefault(topic == null ? "" : topic, lastViews.getOrDefault("", view));
        var answer = (MetadataResponseData) ask(new MetadataRequestData().setAllowAutoTopicCreation(false)
            .setTopics(topic == null ? null : List.of(new MetadataRequestData.MetadataRequestTopic().setName(topic))), 12);
        var delta = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        for (var broker : answer.brokers()) {
            var record = new RegisterBrokerRecord().setBrokerId(broker.nodeId()).setFenced(false).setRack(broker.rack());
            Map<String, Integer> listeners = new HashMap<>(Map.of(ANY.value(), broker.port()));
            for (Node other : cluster()) if (other.id == broker.nodeId()) listeners.putAll(other.ports);
            listeners.forEach((name, port) -> record.endPoints().add(new RegisterBrokerRecord.BrokerEndpoint().setName(name).setHost("localhost").setPort(port)));
            delta.replay(record);
        }
        for (var each : answer.topics()) {
            if (each.errorCode() != 0) continue;
            delta.replay(new TopicRecord().setName(each.name()).setTopicId(each.topicId()));
            for (var it : each.partitions()) delta.replay(new PartitionRecord().setTopicId(each.topicId()).setPartitionId(it.partitionIndex())
                .setLeader(it.leaderId()).setLeaderEpoch(it.leaderEpoch()).setReplicas(it.replicaNodes()).setIsr(it.isrNodes()));
        }
        view.setImage(delta.apply(MetadataProvenance.EMPTY));
        lastViews.put(topic == null ? "" : topic, view);
        return view;
    }

    /** The tests read a broker's dynamic settings from its KafkaConfig. */
    void refreshConfig() {
        Map<Object, Object> all = new HashMap<>(originals);
        all.putAll(settings(new ConfigResource(ConfigResource.Type.BROKER, String.valueOf(id)), Set.of(2, 3)));
        if (all.equals(config.originals())) return;
        config.updateCurrentConfig(new KafkaConfig(all, false));
    }

    Properties ownSettings(ConfigResource resource) {
        return settings(resource, Set.of(1, 2, 7, 8));
    }

    /** The values from these sources, which have the numbers of DescribeConfigs. */
    Properties settings(ConfigResource resource, Set<Integer> sources) {
        var request = new DescribeConfigsRequestData().setResources(List.of(new DescribeConfigsRequestData.DescribeConfigsResource()
            .setResourceType(resource.type().id()).setResourceName(resource.name()).setConfigurationKeys(null)));
        Properties own = new Properties();
        for (var it : ((DescribeConfigsResponseData) ask(request, 4)).results().get(0).configs())
            if (sources.contains((int) it.configSource()) && it.value() != null) own.put(it.name(), it.value());
        return own;
    }

    void catchUp() throws Exception {
        for (Node other : cluster()) {
            long offset = other.controllerRuns ? other.metadataOffset() : -1;
            await("broker " + id + " has the newest metadata", () -> metadataOffset() >= offset);
        }
    }

    Optional<File> folder(TopicPartition partition, boolean isFuture) {
        String name = Pattern.quote(partition.toString()) + (isFuture ? "\\.\\w+-future" : "");
        return config.logDirs().stream().flatMap(it -> Stream.ofNullable(new File(it).getAbsoluteFile().listFiles())).flatMap(Arrays::stream)
            .filter(it -> it.getName().matches(name) && it.isDirectory()).findFirst();
    }

    long offset(TopicPartition it, long time, int replica) {
        var request = new ListOffsetsRequestData().setReplicaId(replica).setTopics(List.of(new ListOffsetsRequestData.ListOffsetsTopic().setName(it.topic())
            .setPartitions(List.of(new ListOffsetsRequestData.ListOffsetsPartition().setPartitionIndex(it.partition()).setTimestamp(time)))));
        return ((ListOffsetsResponseData) ask(request, 7)).topics().get(0).partitions().get(0).offset();
    }

    /** With the least compaction lag, one more commit closes the segment, and the cleaner takes it. */
    Object rollOffsets() throws Exception {
        String topic = "__consumer_offsets", lag = "max.compaction.lag.ms";
        var resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        try (var admin = org.apache.kafka.clients.admin.Admin.create(Map.of("bootstrap.servers", "localhost:" + ownPort))) {
            admin.incrementalAlterConfigs(Map.of(resource, List.of(new org.apache.kafka.clients.admin.AlterConfigOp(
                new org.apache.kafka.clients.admin.ConfigEntry(lag, "1"), org.apache.kafka.clients.admin.AlterConfigOp.OpType.SET)))).all().get();
            await("the lag applies", () -> ownSettings(resource).containsKey(lag));
            admin.alterConsumerGroupOffsets("shim", Map.of(new TopicPartition(topic, 0), new org.apache.kafka.clients.consumer.OffsetAndMetadata(0))).all().get();
        }
        return null;
    }

    boolean awaitCleaned(TopicPartition it, long offset) throws Exception {
        var round = Pattern.compile("\"" + it.topic() + "\", \"partition\": " + it.partition() + ", \"up_to\": (\\d+).*log cleaned");
        await(it + " is compacted", () -> round.matcher(Files.readString(log)).results().anyMatch(found -> Long.parseLong(found.group(1)) >= offset));
        return true;
    }

    Collection<TokenInformation> tokens() {
        var response = (DescribeDelegationTokenResponse) send(new DescribeDelegationTokenRequestData().setOwners(null), 3);
        return response.tokens().stream().map(DelegationToken::tokenInfo).toList();
    }

    /** The tests only wait until a user is known, so the credentials are empty. */
    CredentialProvider credentials() {
        var provider = new CredentialProvider(ScramMechanism.mechanismNames(), new DelegationTokenCache(ScramMechanism.mechanismNames()));
        var response = (DescribeUserScramCredentialsResponseData) ask(new DescribeUserScramCredentialsRequestData().setUsers(null), 0);
        for (var user : response.results()) for (var it : user.credentialInfos())
            provider.updateCredential(org.apache.kafka.clients.admin.ScramMechanism.fromType(it.mechanism()), user.user(),
                new ScramCredential(new byte[0], new byte[0], new byte[0], it.iterations()));
        return provider;
    }

    List<AclBinding> acls(AclBindingFilter filter) {
        var answer = (DescribeAclsResponseData) ask(new DescribeAclsRequest.Builder(filter).build((short) 3).data(), 3);
        return DescribeAclsResponse.aclBindings(answer.resources());
    }

    List<CompletableFuture<AclCreateResult>> createAcls(List<AclBinding> acls) {
        var answer = (CreateAclsResponseData) ask(new CreateAclsRequestData().setCreations(acls.stream().map(CreateAclsRequest::aclCreation).toList()), 3);
        return answer.results().stream().map(it -> CompletableFuture.completedFuture(it.errorCode() == 0 ? AclCreateResult.SUCCESS
            : new AclCreateResult(Errors.forCode(it.errorCode()).exception(it.errorMessage())))).toList();
    }

    List<CompletableFuture<AclDeleteResult>> deleteAcls(List<AclBindingFilter> filters) {
        var answer = (DeleteAclsResponseData) ask(new DeleteAclsRequestData().setFilters(filters.stream().map(DeleteAclsRequest::deleteAclsFilter).toList()), 3);
        return answer.filterResults().stream().map(it -> CompletableFuture.completedFuture(it.errorCode() != 0
            ? new AclDeleteResult(Errors.forCode(it.errorCode()).exception(it.errorMessage()))
            : new AclDeleteResult(it.matchingAcls().stream().map(acl -> new AclDeleteResult.AclBindingDeleteResult(DeleteAclsResponse.aclBinding(acl))).toList()))).toList();
    }
}
