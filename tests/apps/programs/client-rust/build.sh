# shellcheck shell=bash
for release in old new; do
  options=(--quiet --locked --manifest-path "$recipe/src/Cargo.toml" --target-dir "$scratch/target" --features "$release")
  cargo build "${options[@]}"
  install -D "$scratch/target/debug/client" "$image/opt/$release/client"
done
# The gate's linters see only the workspace.
cargo clippy "${options[@]}" -- --deny warnings
