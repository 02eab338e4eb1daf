# A replacement for Apache Kafka's image. It runs a broker, a controller, or both. See docs/operate/containers.md.
# It also runs the registry, Connect, SQL, the console and the bridge. See docs/operate/services.md.
# From the root of a checkout: docker build -f deploy/container/Dockerfile -t barnabas .

ARG BASE=debian:trixie-slim

FROM ${BASE} AS build
RUN apt-get update \
    && apt-get install -y --no-install-recommends gcc git libc6-dev python3-dev python3-venv
COPY . /src
ARG EXTRAS=security,tiered,operator,console,connect,sql,bridge
RUN python3 -m venv /opt/barnabas \
    && /opt/barnabas/bin/pip install --no-cache-dir --constraint /src/constraints.txt "/src[${EXTRAS}]" \
    # pip succeeds even if the compiled module does not build.
    && /opt/barnabas/bin/python -P -c "from barnabas import _data_path; from barnabas.protocol import _codec; from barnabas.protocol.records import _compiled, _key_table" \
    && /opt/barnabas/bin/pip uninstall -y pip

FROM ${BASE}
# Health checks that were written for Apache Kafka's image call nc and wget.
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates netcat-openbsd python3 wget \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 1000 --create-home --shell /bin/bash appuser
COPY --from=build /opt/barnabas /opt/barnabas
COPY deploy/container/etc /etc/kafka
COPY deploy/container/kafka /opt/kafka
RUN mkdir -p /etc/confluent /etc/kafka/secrets /mnt/shared/config /var/lib/kafka/data \
        /bitnami/kafka/data /opt/bitnami/kafka /opt/kafka/config \
    # Scripts made for Confluent's image look here.
    && ln -s /etc/kafka/docker /etc/confluent/docker \
    # A checkout on Windows has text files in place of these links.
    && for tool in /opt/kafka/bin/kafka-*; do ln -sf program "$tool"; done \
    # Health checks call the tools where Confluent's and Bitnami's images have them.
    && ln -s /opt/kafka/bin/kafka-* /usr/bin/ \
    && ln -s /opt/kafka/bin /opt/bitnami/kafka/bin \
    && ln -sf run /etc/kafka/docker/launch \
    && ln -s /etc/kafka/docker/server.properties /opt/kafka/config/server.properties \
    # A user id that the image does not know, as on OpenShift, is in the group 0.
    && chown -R appuser:root /bitnami /etc/kafka /mnt/shared/config /opt/kafka /var/lib/kafka \
    && chmod -R u=rwX,go=rX /etc/kafka /opt/kafka \
    && chmod -R g+w /bitnami /etc/kafka /var/lib/kafka

ENV PATH=/opt/barnabas/bin:/opt/kafka/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
USER 1000
# 9092 is for clients, and 9292 for health, status and metrics.
EXPOSE 9092 9292
VOLUME ["/etc/kafka/secrets", "/var/lib/kafka/data", "/mnt/shared/config"]
# A node is not healthy until it has recovered its logs. The services answer the same check.
HEALTHCHECK --interval=5s --timeout=5s --start-period=10m \
    CMD ["/opt/barnabas/bin/python", "-P", "-m", "barnabas.cli.container", "health"]
CMD ["/etc/kafka/docker/run"]
