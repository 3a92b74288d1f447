# Odradek's image, for Docker and Podman on x64 and arm64. See docs/start/container.md.
#   docker build -f Containerfile -t odradek .
#   podman build --format docker -t odradek .

# Any Debian 12.
ARG BASE=docker.io/library/debian:bookworm-slim
# Needs Node.js and npm, unless TARBALL is given.
ARG BUILDER=docker.io/library/node:26-bookworm-slim

FROM ${BUILDER} AS build
# A server tarball in release/ (npm run dist) to use instead of building one.
ARG TARBALL=
# A mirror of conda-forge's channel, for libatomic.
ARG ODRADEK_CONDA_MIRROR=
WORKDIR /src
COPY . .
RUN if [ -z "$TARBALL" ]; then npm ci --no-audit --no-fund && npm run dist -- --out /out; fi \
  && mkdir /odradek \
  && tar -xzf ${TARBALL:-/out/*.tgz} -C /odradek --strip-components=1 --no-same-owner \
  && cd /odradek && rm -r config systemd zookeeper docs/images docs/internals dist/bundle/index.* dist/bundle/library* \
  && mv bin/zkServer.sh bin/zk-server && install -m 755 /src/container/bin/* bin/

FROM ${BASE} AS step
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends gcc libc6-dev
COPY container/root-step /src
RUN install -D -m 644 /src/root-step.sh /step/root-step.sh \
  && gcc -O2 -Wall -Werror -D_FORTIFY_SOURCE=2 -fstack-protector-strong -Wl,-z,now -s -o /step/root-step /src/main.c
# Node.js's symbols would be a tenth of the image. Its stack traces do not need them.
COPY --from=build /odradek /odradek
RUN strip /odradek/runtime/bin/node

FROM ${BASE} AS root
# Further Debian packages, such as libgssapi-krb5-2 for Kerberos.
ARG PACKAGES=
# Compose files check Kafka's and ZooKeeper's health with nc, ps, pgrep, netstat and wget, which is BusyBox's. The purged
# packages are a third of the base, and dpkg's list stays true for vulnerability scanners.
RUN apt-get update -qq && apt-get install -y -qq --no-install-recommends busybox netcat-openbsd net-tools procps $PACKAGES \
  && dpkg --purge --force-depends --force-remove-essential --force-remove-protected \
    apt libapt-pkg6.0 gpgv libgnutls30 libp11-kit0 libunistring2 libidn2-0 libnettle8 libhogweed6 libtasn1-6 \
    debian-archive-keyring e2fsprogs libext2fs2 libss2 2>/dev/null \
  && dpkg --purge --force-depends --force-remove-essential perl-base 2>/dev/null \
  && rm -rf /usr/lib/*/gconv /usr/share/man/* /usr/share/locale/* /var/lib/apt /var/cache/* /var/lib/dpkg/*-old /var/log/* \
    /var/lib/dpkg/info/*.symbols /var/lib/dpkg/info/*.templates
COPY --from=step /odradek /opt/odradek
COPY --from=step /step /usr/libexec/odradek
RUN sh /opt/odradek/bin/link-paths && rm /opt/odradek/bin/link-paths

# A copy, because what a later layer deletes still counts.
FROM scratch
COPY --from=root / /
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
ENV KAFKA_HOME=/opt/kafka ODRADEK_REDIRECTS=/opt/odradek/config/redirects
# The default seccomp profiles of Docker, Podman and Kubernetes allow the call.
ENV ODRADEK_ALLOW_SYNC_FILE_RANGE=yes
LABEL org.opencontainers.image.title="Odradek" org.opencontainers.image.licenses="Apache-2.0" \
  org.opencontainers.image.description="A Kafka broker and a ZooKeeper member, with no JVM"
USER 1000:0
WORKDIR /opt/odradek
VOLUME /var/lib/odradek
EXPOSE 9092 8080 2181
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s CMD ["odradek-health"]
CMD ["odradek-container"]
