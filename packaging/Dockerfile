# The image of one node. `make image` builds it, docs/guide/containers.md tells how it is run.
# The Dockerfile in the repository's root is a link to this one, so `docker build .` works there.
#
# The build stage has the compiler, the last one what the program needs to run. Names of packages
# are known to scripts/install_deps.sh alone. Packages come before sources, so that a change of a
# source installs nothing again. A new value of PACKAGES_DATE does, to get security updates.

ARG BASE=debian:trixie-slim

# The base image lacks the security updates that came after it was published.
FROM ${BASE} AS updated
ARG PACKAGES_DATE=unknown
RUN apt-get update -q --error-on=any && \
    DEBIAN_FRONTEND=noninteractive apt-get upgrade -qy --with-new-pkgs --no-install-recommends && \
    rm -rf /var/lib/apt/lists /var/cache/apt

FROM updated AS build
WORKDIR /quorate
COPY scripts/install_deps.sh scripts/
RUN scripts/install_deps.sh build && rm -rf /var/lib/apt/lists /var/cache/apt
COPY . .
RUN scripts/build.sh release quorate && cmake --install build/release --prefix /usr/local --strip --component program

FROM updated
COPY scripts/install_deps.sh /tmp/
RUN /tmp/install_deps.sh runtime && rm -rf /tmp/install_deps.sh /var/lib/apt/lists /var/cache/apt && \
    useradd --uid 7480 --user-group --no-create-home --home-dir /var/lib/quorate \
        --shell /usr/sbin/nologin quorate && \
    install -d -m 1777 -o quorate -g quorate /var/lib/quorate
COPY --from=build /usr/local/bin/quorate /usr/local/bin/
# A library that is missing ends the build here, not the first container.
RUN quorate version

# By number, so that Kubernetes can see that it is not root.
USER 7480:7480
WORKDIR /var/lib/quorate
# Any --user may make its data directory in the volume. That directory has mode 0700, and the sticky
# bit keeps other users from replacing it.
VOLUME /var/lib/quorate
# Below the volume's own directory, which may belong to somebody else.
#
# None of these chooses what the node is: that is left to whoever runs it. QUORATE_BIND is for the
# ports of an older system's profile; `replicas` then needs QUORATE_TOKEN or --insecure.
# QUORATE_HTTP serves `quorate status` inside the container, also beside a profile.
# QUORATE_PROBE_SOCKET serves the health check on any ports.
#
# RES_OPTIONS: name servers of container networks lose questions while containers come and go. Nodes
# ask again anyway, and would otherwise wait 5 s and more for each answer that does not come; so
# would a node that is to stop.
ENV QUORATE_DATA_DIR=/var/lib/quorate/data \
    QUORATE_BIND=0.0.0.0 \
    QUORATE_HTTP=127.0.0.1:7481 \
    QUORATE_PROBE_SOCKET=node \
    RES_OPTIONS="timeout:1 attempts:1"
# Is the process alive and does it answer? Not: does the cluster have a majority? Restarting nodes
# would not bring that back.
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s --retries=3 \
    CMD ["quorate", "probe"]
# The HTTP ports of the profiles partitioned and sharded.
EXPOSE 8080 8090
ENTRYPOINT ["quorate"]
CMD ["serve"]

ARG VERSION=unknown
ARG REVISION=unknown
LABEL org.opencontainers.image.title="Quorate" \
      org.opencontainers.image.description="A replicated, fault-tolerant key-value store" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${REVISION}"
