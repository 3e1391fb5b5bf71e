# Publishes a release when a tag such as v1.2.3 is pushed: its files on GitHub, its image and Helm chart in GitHub's registry,
# and its wheels on PyPI.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions: {}

defaults:
  run:
    shell: bash

jobs:
  checks:
    uses: ./.github/workflows/checks.yml
    permissions:
      contents: read

  # This job runs the build scripts of dependencies, so it cannot write anything.
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install the tools
        run: |
          sudo apt-get update
          sudo apt-get install --yes --no-install-recommends binutils-aarch64-linux-gnu qemu-user rpm
          rustup toolchain install
      - uses: actions/setup-python@v5
        with:
          python-version: "3.15"
      - name: Check that the tag matches the version
        run: |
          version=$(cargo metadata --no-deps --format-version 1 | jq --raw-output '.packages[] | select(.name == "sapwood").version')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but Cargo.toml has the version $version."
            exit 1
          fi
      - name: Build
        env:
          HOMEPAGE: ${{ vars.HOMEPAGE || format('{0}/{1}', github.server_url, github.repository) }}
          MAINTAINER: ${{ vars.MAINTAINER || format('{0} <{0}@users.noreply.github.com>', github.repository_owner) }}
        run: IMAGE="ghcr.io/${GITHUB_REPOSITORY,,}" SOURCE_URL="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" packaging/release
      - name: Write and read a record with each binary
        run: |
          for cpu in x86_64 aarch64; do
            name=sapwood-${GITHUB_REF_NAME#v}-linux-$cpu
            tar --extract --file "target/dist/$name.tar.gz" --directory "$RUNNER_TEMP"
            sapwood=("qemu-$cpu" "$RUNNER_TEMP/$name/bin/sapwood")
            "${sapwood[@]}" server start --dir "$RUNNER_TEMP/$name/data" --listen 127.0.0.1:9092 &
            for _ in $(seq 30); do "${sapwood[@]}" topic create smoke && break; sleep 1; done
            echo hello | "${sapwood[@]}" topic produce smoke
            "${sapwood[@]}" topic consume smoke -o start -e | grep -x hello
            kill $!
            wait $!
          done
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: target/dist/
          if-no-files-found: error

  publish:
    needs: [checks, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      attestations: write
      contents: write
      id-token: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - name: Verify the files
        run: sha256sum --check SHA256SUMS
      - name: Attest the files
        uses: actions/attest-build-provenance@v2
        with:
          subject-checksums: SHA256SUMS
      # Podman only reads the health check from an image in Docker's format.
      - name: Push the image
        run: |
          version=${GITHUB_REF_NAME#v}
          tags=("$version")
          [[ $version == *-* ]] || tags+=(latest)
          skopeo login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          for tag in "${tags[@]}"; do
            for variant in "" -minimal; do
              skopeo copy --all --format v2s2 "oci-archive:sapwood-$version$variant-oci.tar" "docker://ghcr.io/${GITHUB_REPOSITORY,,}:$tag$variant"
            done
          done
      - name: Push the chart
        run: |
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          helm push "sapwood-${GITHUB_REF_NAME#v}.tgz" "oci://ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/charts"
      - name: Create the release
        run: |
          flags=(--verify-tag --title "Sapwood ${GITHUB_REF_NAME#v}")
          flags+=(--notes "See the [changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md).")
          [[ $GITHUB_REF_NAME != *-* ]] || flags+=(--prerelease)
          gh release create "$GITHUB_REF_NAME" "${flags[@]}" SHA256SUMS sapwood*

  # PyPI never accepts a version twice, so this comes last. It trusts this workflow and environment, and needs no token.
  pypi:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: pypi
    permissions:
      id-token: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - name: Select the wheels
        run: mkdir dist && mv ./*.whl dist/
      - uses: pypa/gh-action-pypi-publish@release/v1
