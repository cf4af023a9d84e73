# keelkv and keelctl. In the root of the checkout: docker build -f packaging/docker/Dockerfile -t keelkv:0.7.0 .

# Any image of Debian 12.
ARG BASE=debian:12-slim

# Debian 12 has neither GCC 16 nor CMake 4.4.
FROM mambaorg/micromamba:2 AS toolchain
USER root
COPY packaging/install-toolchain /usr/local/bin/
RUN install-toolchain /toolchain

# This stage has a compiler, and Keel in /usr/local, so it can build your own service too.
FROM ${BASE} AS build
COPY --from=toolchain /toolchain/ /
RUN ldconfig
# The last stage has only Debian's libstdc++.
ENV LDFLAGS="-static-libstdc++ -Wl,--exclude-libs,libstdc++.a"
WORKDIR /usr/src/keel
COPY . .
# How many compilers run at once; by default one for each core.
ARG CMAKE_BUILD_PARALLEL_LEVEL
RUN CCACHE_DISABLE=1 ./dev install keelkv --profile && strip --strip-debug /usr/local/bin/keel* && rm -rf build

FROM ${BASE}
RUN apt-get update \
 && apt-get install -y --no-install-recommends \
      libboost-container1.81.0 libboost-json1.81.0 libfmt9 liblua5.1-0 libspdlog1.10 libsqlite3-0 libssl3 lua-bitop \
 && rm -rf /var/lib/apt/lists/* \
 && groupadd --gid 10001 keelkv \
 && useradd --uid 10001 --gid 10001 --home-dir /var/lib/keelkv --shell /usr/sbin/nologin keelkv \
 && install -d -m 700 -o keelkv -g keelkv /var/lib/keelkv
COPY --from=build /usr/local/bin/keelkv /usr/local/bin/keelctl /usr/local/bin/
COPY packaging/make-secrets /usr/local/bin/
COPY LICENSE /usr/local/share/doc/keel/
# Kubernetes can verify that a user is not root only by its number.
USER 10001:10001
RUN keelkv --version && keelctl --version
# Set `data` to a subdirectory, because a recovery moves the data directory aside, which a mount point does not allow.
# KEELKV_DATA has no default here, because it would override a configuration file.
VOLUME /var/lib/keelkv
ENTRYPOINT ["keelkv"]
