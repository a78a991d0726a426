# Builds a tagged version on every system, by the scripts that people run too, and publishes what they made.
name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch: # a rehearsal: builds, and publishes nothing

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  build:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { system: ubuntu-24.04 } # a program needs the C library of the system that built it, or a newer one
          - { system: windows-latest }
          - { system: macos-latest }
          - { system: macos-15-intel }
    runs-on: ${{ matrix.system }}
    timeout-minutes: 30
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11"
      - name: Build what was tagged
        if: github.ref_type == 'tag'
        run: scripts/release
      - name: Rehearse
        if: github.ref_type != 'tag'
        run: scripts/build --measure
      - name: Keep one sdist and one wheel
        if: runner.os != 'Linux'
        run: rm -f dist/*.whl dist/*.tar.gz
      - uses: actions/upload-artifact@v4
        with:
          name: dist-${{ matrix.system }}
          path: dist/
          if-no-files-found: error

  publish:
    if: github.ref_type == 'tag'
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          path: dist
          merge-multiple: true
      - name: Publish
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --title "$GITHUB_REF_NAME" --notes-file CHANGELOG.md dist/*
        env:
          GH_TOKEN: ${{ github.token }}
