# The version is that of tools/toolchain/src/helm.rs. Go checks the sources against its checksum database.
FROM docker.io/library/golang:1.27-bookworm AS build-helm
RUN CGO_ENABLED=0 go install -trimpath -ldflags='-s -w' helm.sh/helm/v4/cmd/helm@v4.2.0
COPY image/licenses.sh /
RUN /licenses.sh /licenses helm /go/bin/helm

FROM docker.io/library/rust:1.100.1-bookworm AS build
# Overrides rust-toolchain.toml, for whose linters rustup would need its download server.
ENV RUSTUP_TOOLCHAIN=$RUST_VERSION
WORKDIR /src
COPY --from=build-helm /go/bin/helm /helm
COPY --from=build-helm /licenses /rootfs/licenses
COPY . .
# The context has only the references of the clone, and Git does not read them without these directories.
RUN mkdir -p .git/objects .git/refs
# The commit that `--version` names, for a context that is no plain clone.
ARG GITOPS_REVERSER_COMMIT
# `cli` skips link-time optimisation.
ARG PROFILE=release
# Only dependencies are reused: Cargo compares modification times, which mislead when two checkouts share the cache.
RUN --mount=type=cache,target=/usr/local/cargo/registry,sharing=locked \
    --mount=type=cache,id=gitops-reverser-target,target=/src/target,sharing=locked \
    case "$PROFILE" in release | cli) ;; *) echo "PROFILE must be release or cli" >&2; exit 1 ;; esac \
    && cargo clean --locked --profile "$PROFILE" --workspace \
    && cargo build --locked --profile "$PROFILE" --package gitops-reverser \
    && image/rootfs.sh "target/$PROFILE/gitops-reverser" /helm /rootfs

# `cargo xtask image` runs this stage alone, with a directory in place of the stage above.
FROM scratch
COPY --from=build /rootfs /
LABEL org.opencontainers.image.title="GitOps Reverser" \
      org.opencontainers.image.description="Commits live edits of Kubernetes objects to Git" \
      org.opencontainers.image.licenses="Apache-2.0"
USER 65532:65532
ENTRYPOINT ["/gitops-reverser"]
