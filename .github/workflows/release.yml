# Builds a release from a tag such as v1.2.3: executables, the npm package, the container image (CONTRIBUTING.md).
# On npmjs.com, the package must name this repository and this file as its trusted publisher, with `--allow-publish`.
name: Release
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  full-tier:
    uses: ./.github/workflows/full-tier.yml
    with:
      without: windows under wine

  executables:
    # macOS and Windows are experimental. If their build fails or hangs, the release lacks their archives.
    continue-on-error: ${{ !startsWith(matrix.machine, 'ubuntu') }}
    strategy:
      fail-fast: false
      matrix:
        machine: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel, windows-2025]
    runs-on: ${{ matrix.machine }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm ci
        timeout-minutes: 15
      - run: node scripts/build/release-stamp.ts "$GITHUB_REF_NAME"
        shell: bash
      - run: node scripts/build/release-files.ts --without-deno
        timeout-minutes: 20
      # Deno's executable is experimental on every system.
      - run: node scripts/build/release-files.ts --only-deno
        timeout-minutes: 20
        continue-on-error: true
      - uses: actions/upload-artifact@v4
        with:
          name: executables-${{ matrix.machine }}
          path: dist/release/*
          if-no-files-found: error

  publish:
    needs: [full-tier, executables]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
      id-token: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          registry-url: https://registry.npmjs.org
      - run: npm ci
      # This also sets `repository` in package.json, which npm compares with the publisher.
      - run: node scripts/build/release-stamp.ts "$GITHUB_REF_NAME"
      - uses: actions/download-artifact@v5
        with:
          pattern: executables-*
          path: dist/release
          merge-multiple: true
      - run: node scripts/build/release-papers.ts

      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - run: docker buildx build --load --tag quolite .
      - run: deploy/try-image.sh
      # The push below reuses this build, whose machine code an emulated Bun has compiled.
      - run: docker buildx build --load --platform linux/arm64 --tag quolite:arm64 . && docker run --rm --platform linux/arm64 quolite:arm64 quolite version
      - run: |
          image="ghcr.io/${GITHUB_REPOSITORY,,}"
          docker buildx build --push --platform linux/amd64,linux/arm64 --tag "$image:${GITHUB_REF_NAME#v}" --tag "$image:latest" .

      # The release exists already if this job is repeated because npm failed.
      - run: >-
          gh release view "$GITHUB_REF_NAME" ||
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file dist/release-notes.md dist/release/*
        env:
          GH_TOKEN: ${{ github.token }}
      # Last, because only a package that exists can have a trusted publisher. Its first version is published by hand, from the release.
      - run: npm publish --access public ./dist/release/quolite-*.tgz
