# Builds a release from a tag such as v1.2.3: executables, the npm package, the container image (CONTRIBUTING.md).
# The secret NPM_TOKEN may publish the npm package.
name: Release
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  full-tier:
    uses: ./.github/workflows/full-tier.yml

  executables:
    strategy:
      matrix:
        machine: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel, windows-2025]
    runs-on: ${{ matrix.machine }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: npm ci
      - run: node scripts/build/release-stamp.ts "$GITHUB_REF_NAME"
        shell: bash
      - run: node scripts/build/release-files.ts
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
    env:
      IMAGE: ghcr.io/${{ github.repository }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          registry-url: https://registry.npmjs.org
      - run: npm ci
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
      - run: >-
          docker buildx build --push --platform linux/amd64,linux/arm64
          --tag "$IMAGE:${GITHUB_REF_NAME#v}" --tag "$IMAGE:latest" .

      - run: npm publish --access public --provenance dist/release/quolite-*.tgz
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file dist/release-notes.md dist/release/*
        env:
          GH_TOKEN: ${{ github.token }}
