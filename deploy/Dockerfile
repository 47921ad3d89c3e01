# From the repository root: docker build -f deploy/Dockerfile -t longshore .
FROM golang:1.27 AS build
WORKDIR /src
COPY . .
RUN GOBIN=/out GOFLAGS=-trimpath make install

FROM debian:13-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates tini \
 && rm -rf /var/lib/apt/lists/* \
 && install -d -m 700 -o 65532 -g 65532 /var/lib/longshore
COPY --from=build /out/ /usr/local/bin/
USER 65532:65532
# The only writable directory: the journal, stream files and plugin sockets.
WORKDIR /var/lib/longshore
VOLUME /var/lib/longshore
ENV TMPDIR=/var/lib/longshore
EXPOSE 9090
# Liveness, not readiness: restarting the container cannot end a broker outage.
HEALTHCHECK --start-period=1m CMD ["longshore", "status", "--live", "127.0.0.1:9090"]
# tini reaps the processes that handlers leave behind.
ENTRYPOINT ["tini", "--", "longshore"]
CMD ["run", "/etc/longshore/service.yaml", "--drain-limit", "20s", "--admin", "0.0.0.0:9090"]
