name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    # The images are made of Debian's packages.
    container: rust:bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/tools
      - name: Compare the tag with the version
        run: |
          package=$(cargo pkgid --package pintle)
          version=${package##*[#@]}
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "the tag is $GITHUB_REF_NAME, but Cargo.toml has the version $version" >&2
            exit 1
          fi
      - run: cargo xtask qualify --status
      - run: cargo xtask package --arch x86_64,aarch64
      - run: cp install.sh target/dist-packages
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: target/dist-packages
          if-no-files-found: error

  # A job of its own, so that no build script of a dependency runs with the right to write.
  draft:
    needs: package
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: packages
      - run: sha256sum --check SHA256SUMS
      - name: Create a draft of the release
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
        run: >-
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Pintle ${GITHUB_REF_NAME#v}"
          --notes "See $GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md" ./*
