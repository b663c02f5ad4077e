# An image that is used like the official redis image:
#
#     podman build -t redraft --build-arg REDRAFT_COMMIT="$(git rev-parse HEAD)" .
#     podman run -p 6379:6379 -v redraft:/data redraft
FROM debian:12 AS build
# cmake/toolchain fetches GCC and CMake with micromamba.
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
ARG REDRAFT_COMMIT
WORKDIR /redraft
COPY . .
RUN ./quickstart packages && packaging/build_optimized package && mv build/optimized/redraft-server_*.deb /redraft.deb

FROM debian:12-slim
# The entry point relies on these ids, and they own the files in a volume.
RUN groupadd --system --gid 999 redraft && useradd --system --uid 999 --gid redraft --home-dir /data redraft
COPY --from=build /redraft.deb /
# The Helm chart reads the machine's zone with curl.
RUN apt-get update && \
    apt-get install -y --no-install-recommends /redraft.deb redis-tools curl && \
    rm -r /redraft.deb /var/lib/apt/lists/* && \
    ln -s redraft-server /usr/bin/redis-server && \
    install -d -o redraft -g redraft /data
COPY packaging/entrypoint /usr/local/bin/redraft-entrypoint

VOLUME /data
WORKDIR /data
EXPOSE 6379
ENTRYPOINT ["redraft-entrypoint"]
CMD ["redraft-server"]
