# Milena's image. docs/reference/image.md describes its variables and paths.
#
#   docker build -t milena .
#   docker run -p 127.0.0.1:9092:9092 -p 127.0.0.1:9292:9292 -v milena:/var/lib/milena milena

# The image gets the Node binary of BUILD_BASE, so BASE needs the same C and C++ libraries, and a shell.
ARG BUILD_BASE=docker.io/library/node:26-bookworm-slim
ARG BASE=docker.io/library/debian:bookworm-slim
ARG GO_BASE=docker.io/library/golang:1.27-bookworm

FROM ${GO_BASE} AS go

# etcd takes minutes to compile. In a stage of its own, it stays cached when Milena's source changes.
FROM ${BUILD_BASE} AS etcd
COPY --from=go /usr/local/go /usr/local/go
COPY --from=go /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY scripts/etcd /source/etcd
COPY scripts/etcd.ts /source/
ARG GOPROXY
RUN program=$(PATH=/usr/local/go/bin:$PATH node /source/etcd.ts) && cp -r "${program%/*}" /etcd

FROM ${BUILD_BASE} AS build
WORKDIR /source
COPY package.json package-lock.json ./
# Install scripts are skipped: the native packages come prebuilt.
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
RUN node deploy/image/build.mjs /image

FROM ${BASE}
LABEL org.opencontainers.image.title=Milena org.opencontainers.image.licenses=Apache-2.0
# A new named volume gets the owner of the directory that it covers, so the paths of Kafka's images exist too.
# Group 0 may write, because OpenShift and `--user UID` run with that group.
RUN echo 'milena:x:1000:1000::/var/lib/milena:/bin/sh' >>/etc/passwd \
  && echo 'milena:x:1000:' >>/etc/group \
  && install -d -o 1000 -g 0 -m 770 /var/lib/milena /var/lib/milena/data /var/lib/milena/data-instances \
    /var/lib/kafka /var/lib/kafka/data /bitnami /bitnami/kafka /bitnami/kafka/data \
    /tmp/kraft-combined-logs /tmp/kafka-logs /kafka /data /var/local/state
# The programs that health checks call in Kafka's images, at the paths of Confluent's, Apache's and Bitnami's.
# Testcontainers for Rust writes its start script into /opt/kafka. The sticky bit keeps `bin` from being replaced.
RUN mkdir -p /opt/kafka/bin /opt/bitnami/kafka/bin && chmod 1777 /opt/kafka \
  && ln -s /usr/local/bin/milena-stand-in /usr/bin/nc \
  && for tool in kafka-topics kafka-broker-api-versions kafka-cluster kafka-metadata-quorum; do \
    for path in /usr/bin/$tool /usr/bin/$tool.sh /opt/kafka/bin/$tool.sh /opt/bitnami/kafka/bin/$tool.sh; do \
      ln -s /usr/local/bin/milena-stand-in $path || exit; \
    done; \
  done
# What Testcontainers' scripts call in Apache's and Confluent's images. They edit `configure` and `ensure`, and rely on
# `bash-config` to end them at the first error.
RUN mkdir -p /etc/kafka/docker /etc/confluent/docker && cd /etc/confluent/docker \
  && for path in run launch /etc/kafka/docker/run /etc/kafka/docker/launch; do \
    ln -s /usr/local/bin/milena-launch $path || exit; \
  done \
  && for tool in kafka-storage kafka-configs zookeeper-server-start; do \
    ln -s /usr/local/bin/milena-set-up /usr/bin/$tool || exit; \
  done \
  && echo 'set -e' >bash-config \
  && printf '#!/bin/sh -e\n# Milena needs no preparation: it checks its variables when it starts.\n' >configure \
  && cp configure ensure && chown 1000:0 . configure ensure && chmod 775 . configure ensure
# Debian's sh drops variables whose names have a hyphen, such as KAFKA_LISTENER_NAME_A_SCRAM-SHA-256_SASL_JAAS_CONFIG.
RUN [ ! -x /bin/bash ] || ln -sf bash /bin/sh
COPY --from=etcd /etcd/etcd /usr/local/bin/etcd
COPY --from=etcd /etcd/etcd.license /usr/local/share/doc/etcd/LICENSE
COPY --from=build /image/bin /usr/local/bin
COPY --from=build /image/lib /usr/lib
COPY --from=build /image/milena /opt/milena
# The node remembers its volumes in the container itself, and so notices a host's disk that is not mounted.
ENV HOME=/var/lib/milena XDG_STATE_HOME=/var/local/state
WORKDIR /var/lib/milena
VOLUME /var/lib/milena
USER 1000:1000
EXPOSE 9092 9292 8081
HEALTHCHECK --interval=10s --timeout=10s --start-period=60s CMD ["/usr/local/bin/milena-health"]
ENTRYPOINT ["/usr/local/bin/milena-entrypoint"]
