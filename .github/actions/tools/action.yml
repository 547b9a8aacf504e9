name: Tools
description: Prepares a Debian container that has rustup for `cargo xtask`

runs:
  using: composite
  steps:
    - name: Trust the checkout, which belongs to the runner's user
      shell: bash
      run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
    # A newer clippy could fail an unchanged commit, and the record of qualification holds for one compiler.
    - name: Install Rust
      shell: bash
      env:
        VERSION: 1.95.0
      run: |
        rustup toolchain install "$VERSION" --profile minimal --component clippy,rustfmt
        echo "RUSTUP_TOOLCHAIN=$VERSION" >>"$GITHUB_ENV"
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
