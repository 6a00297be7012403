FROM docker.io/library/rust:1.95-bookworm AS build
WORKDIR /src
COPY . .
RUN cargo build --locked --release --package gitops-reverser \
    && image/rootfs.sh target/release/gitops-reverser /rootfs

# `cargo xtask image` runs this stage alone, with a directory in place of the stage above.
FROM scratch
COPY --from=build /rootfs /
USER 65532:65532
ENTRYPOINT ["/gitops-reverser"]
