# The image has the names, paths and variables of rqlite's (docs/deploying.md). docker build --tag quolite .
FROM alpine:3.22 AS system
RUN apk add --no-cache libstdc++

FROM --platform=$BUILDPLATFORM node:26-slim AS build
WORKDIR /quolite
COPY . .
RUN npm ci
# Only the target's own Bun can compile machine code for it, and that Bun needs Alpine's libraries.
COPY --from=system /lib/ld-musl-* /lib/
COPY --from=system /usr/lib/ /alpine/
ARG TARGETARCH
# With `-extensions-path`, the node continues as the second executable, whose JIT compilers users' extensions need.
RUN target=linux-$(echo "$TARGETARCH" | sed s/amd64/x64/)-musl && \
  npm run compile -- --target "$target" --under "env LD_LIBRARY_PATH=/alpine" --out dist/quolite && \
  npm run compile -- --target "$target" --jit --out dist/quolite-jit

FROM system
RUN adduser -D -u 1000 rqlite
COPY --from=build /quolite/dist/quolite /quolite/dist/quolite-jit /quolite/deploy/docker-entrypoint.sh /bin/
COPY --from=build /quolite/LICENSE /quolite/dist/npm/third-party-licenses.txt /usr/share/licenses/quolite/
# Any user may write to a new volume, as to /tmp.
RUN for name in rqlited rqlite rqbench; do ln -s quolite "/bin/$name"; done && \
  mkdir -p /rqlite/file && chmod 1777 /rqlite/file
USER 1000:1000
VOLUME /rqlite/file
EXPOSE 4001 4002
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["run"]
