# Runs the whole suite on Debian, with the script that people run too.
name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  suite:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: python:3.11-bookworm
      options: --privileged --init # the tests make network namespaces, and start a container engine
    steps:
      - uses: actions/checkout@v4
      - run: .ci/run
