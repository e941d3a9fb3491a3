# Stand-ins for the bases of the Dockerfile, made of Debian and the programs of this machine.
FROM scratch AS debian
COPY debian /
COPY certificates /usr/local/share/ca-certificates
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# Tests do not contact the vendors' sites.
ENV BELAY_INSTALL_SOURCES=mirror,conda

FROM debian AS tools
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates libatomic1
ENV NODE_EXTRA_CA_CERTS=/etc/ssl/certs/ca-certificates.crt

FROM tools AS node
COPY node /usr/local/bin/
COPY npm /usr/local/lib/node_modules/npm
RUN ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm

FROM tools AS golang
ARG GOCACHE GOMODCACHE GOPROXY
ENV GOCACHE=$GOCACHE GOMODCACHE=$GOMODCACHE GOPROXY=$GOPROXY PATH=/usr/local/go/bin:$PATH
COPY go /usr/local/go

FROM scratch AS micromamba
COPY micromamba /bin/
