# Build from the repository's root. The default image has chorad, etcdctl, etcdutl and a shell.
# The minimal one has only chorad, its libraries, age and CA certificates.
#   docker build -t chorad -f docker/Dockerfile .
#   docker build -t chorad:minimal --target minimal -f docker/Dockerfile .
FROM debian:trixie-slim AS build
WORKDIR /src
# The packages change rarely: a layer of their own.
COPY scripts/common scripts/apt scripts/
RUN bash -c '. scripts/common && install_packages "${BUILD_PACKAGES[@]}" age ca-certificates' \
    && rm -rf /var/lib/apt/lists/*
COPY CMakeLists.txt ./
COPY cmake cmake
COPY include include
COPY proto proto
COPY scripts/build scripts/commit-id scripts/
COPY src src
# The image is always built from scratch, which is faster with one unit per module.
RUN cmake -B build -G Ninja -DCMAKE_BUILD_TYPE=Release -DCHORAD_TESTS=OFF -DCHORAD_UNITY=ON \
    && scripts/build
# This adds git's references, if there are any. A new commit then only links again.
COPY .dockerignore .gi[t] .git/
RUN scripts/build \
    && install -D -s build/chorad /out/chorad \
    # The image needs the libraries that chorad links or loads on first use.
    && { ldd build/chorad | awk '$3 ~ "^/" {print $3}'; \
        ls /usr/lib/*/libgrpc.so /usr/lib/*/libcurl.so; } | xargs realpath \
        # Some packages list their files under /lib, others under /usr/lib.
        | sed 's|^/usr|*|' | xargs dpkg -S | cut -d: -f1 | sort -u >/out/packages
COPY docker/minimal-root docker/
RUN docker/minimal-root /out/chorad /out/minimal

FROM scratch AS minimal
COPY --from=build /out/minimal /
COPY packaging/debian/copyright /usr/share/doc/chorad/
ENV PATH=/usr/local/bin:/usr/bin
EXPOSE 2379 2380
USER 2379:2379
ENTRYPOINT ["chorad"]

FROM debian:trixie-slim
COPY --from=build /out/packages /tmp/packages
RUN apt-get update -qq \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq \
        --no-install-recommends $(cat /tmp/packages) etcd-client age ca-certificates \
    && apt-get clean && rm -rf /var/lib/apt/lists/* /tmp/packages \
    && groupadd --system --gid 2379 chorad \
    && useradd --system --uid 2379 --gid chorad --home-dir /etcd-data \
        --shell /usr/sbin/nologin chorad \
    && install -d -o chorad -g chorad -m 0700 /backups \
    # Group 0 is for root without capabilities, and for OpenShift's arbitrary users.
    && install -d -o chorad -g root -m 0770 /etcd-data \
    # A new volume at Bitnami's path inherits this owner, as in that image.
    && install -d -o 1001 -g root -m 0775 /bitnami/etcd \
    # Compose files for Bitnami's image call these scripts.
    && mkdir -p /opt/bitnami/scripts/etcd \
    && ln -s /usr/local/bin/chorad /opt/bitnami/scripts/etcd/run.sh \
    && ln -s /usr/local/bin/entrypoint /opt/bitnami/scripts/etcd/entrypoint.sh \
    && ln -s /usr/local/bin/healthcheck /opt/bitnami/scripts/etcd/healthcheck.sh \
    && ln -s chorad /usr/local/bin/etcd && ln -s chorad /usr/local/bin/etcdutl
COPY --from=build /out/chorad /usr/local/bin/
COPY packaging/debian/copyright /usr/share/doc/chorad/
COPY docker/entrypoint docker/etcdctl docker/healthcheck /usr/local/bin/

# With this variable, the server defaults to /etcd-data and gives up root when it can.
ENV CHORAD_IMAGE=true
VOLUME /etcd-data
EXPOSE 2379 2380 8080
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s CMD ["healthcheck"]
ENTRYPOINT ["entrypoint"]
CMD ["chorad"]
